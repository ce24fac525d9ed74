package modules

import "testing"

func TestInspect(t *testing.T) {
	s, c := serveOnDisk(t)
	c.play(`CMS.INITBYDIM sketch 8 2 => OK
		CMS.INCRBY sketch a 5 => [5]
		JSON.SET doc $ 1 => OK`)
	check(t, s.Restart()) // no command has loaded the type's library since
	c = dial(t, s.Addr())
	c.play(`MODULE INSPECT sketch => [type CMSk-TYPE version 1 declared-version 1 converting 0 deadline nil fields [width 8 depth 2 ...
		MODULE INSPECT doc => [type ReJSON-RL ...kind buffer...
		COMMAND GETKEYS MODULE INSPECT sketch BUFFER 1 => [sketch]
		ACL SETUSER reader on nopass +@read %R~sketch %W~doc => OK
		AUTH reader x => OK
		MODULE INSPECT sketch BUFFER 1 FROM 64 => [rows [] size 64 next nil]
		MODULE INSPECT doc => NOPERM ...
		MODULE LIST => NOPERM ...`)
}
