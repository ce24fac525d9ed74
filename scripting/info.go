package scripting

import "github.com/evald/evald/scripting/lua"

// Info has the figures that the command INFO reports of scripting. Sizes are in bytes.
type Info struct {
	Memory         int64 // of Lua values when the last run ended
	LibraryMemory  int64 // of the compiled code of libraries, and of the values that they keep
	StateLimit     int64 // for those values; 0: none
	Scripts        int   // cached by EVAL and SCRIPT LOAD
	ScriptBytes    int64
	EvictedScripts uint64
	Libraries      int
	Functions      int
	LibraryBytes   int64 // with the earlier versions
	Versions       int   // of libraries, the current ones too
	Commands       int   // that libraries have added

	BundledLibraries, BundledFunctions int

	Compiler lua.CompilerInfo // without the Lua states of RDB callbacks
}

// Info returns the present figures.
func (r *Runtime) Info() Info {
	in := Info{
		Memory:         r.state.Memory(),
		LibraryMemory:  r.LibraryMemory(),
		StateLimit:     r.libs.keepers.Limit(),
		Scripts:        len(r.scripts.bySHA),
		ScriptBytes:    r.scripts.bytes,
		EvictedScripts: r.scripts.evicted,
		Commands:       len(r.libs.commands),
		Compiler:       r.state.CompilerInfo(),

		BundledLibraries: len(r.loader.bundle().libraries), BundledFunctions: len(r.loader.bundle().functions),
	}
	in.Libraries, in.Functions = r.libs.countDeployed()
	for _, list := range r.libs.versions {
		in.Versions += len(list)
		for _, v := range list {
			in.LibraryBytes += int64(len(v.source))
		}
	}
	return in
}
