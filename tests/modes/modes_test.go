// Package modes checks, under umask 022, that only their owner can read the files and directories with users' data.
package modes

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/evald/evald/evaldtest"
	"github.com/evald/evald/evaldtest/disk"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testtier"
	"github.com/evald/evald/tests/testutil/testwait"
)

func TestMain(m *testing.M) {
	syscall.Umask(0o022)
	m.Run()
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// walk visits everything below root, by its relative name. A running server may remove files meanwhile.
func walk(t *testing.T, root string, visit func(name string, mode fs.FileMode)) {
	t.Helper()
	must(t, fs.WalkDir(os.DirFS(root), ".", func(name string, e fs.DirEntry, err error) error {
		var info fs.FileInfo
		if err == nil {
			info, err = e.Info()
		}
		if err == nil && name != "." {
			visit(name, info.Mode())
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	}))
}

func matches(name string) func(pattern string) bool {
	return func(pattern string) bool {
		ok, _ := filepath.Match(pattern, name)
		return ok
	}
}

// wantModes checks that everything below root is private, except what matches a pattern in shared, which everyone can read.
func wantModes(t *testing.T, root string, shared ...string) {
	t.Helper()
	walk(t, root, func(name string, mode fs.FileMode) {
		file, dir := fs.FileMode(0o600), fs.ModeDir|0o700
		if slices.ContainsFunc(shared, matches(name)) {
			file, dir = 0o644, fs.ModeDir|0o755
		}
		want := file
		if mode.IsDir() {
			want = dir
		}
		if mode != want {
			t.Errorf("mode of %s = %v, want %v", name, mode, want)
		}
	})
}

// wantFiles makes sure that wantModes has had something to check.
func wantFiles(t *testing.T, root string, patterns ...string) {
	t.Helper()
	for _, pattern := range patterns {
		if found, _ := filepath.Glob(filepath.Join(root, pattern)); found == nil {
			t.Errorf("nothing matches %s", pattern)
		}
	}
}

// share lets everyone read everything below root.
func share(t *testing.T, root string) {
	t.Helper()
	walk(t, root, func(name string, mode fs.FileMode) {
		shared := fs.FileMode(0o644)
		if mode.IsDir() {
			shared = 0o755
		}
		must(t, os.Chmod(filepath.Join(root, name), shared))
	})
}

func stop(t *testing.T, p *proctest.Process) {
	t.Helper()
	p.Signal(syscall.SIGTERM)
	testwait.For(t, "the server to exit", func() bool {
		select {
		case <-p.Done:
			return true
		default:
			return false
		}
	})
}

func TestEmbeddedServer(t *testing.T) {
	root := t.TempDir()
	s := evaldtest.StartWith(t, evaldtest.Options{OpenStore: disk.Open, Dir: root + "/data"})
	c := proctest.Dial(t, s.Addr())
	c.Want("OK", "SET k v")
	c.Want("OK", "SAVE")
	c.Want("OK", "BACKUP", root+"/copies/1")
	wantFiles(t, root, "data/store/wal.*", "data/store/*.sst", "data/backup/*/store/MANIFEST-*", "copies/1/store/wal.*")
	wantModes(t, root)
}

func TestServerAndTools(t *testing.T) {
	testtier.Slow(t)
	bin, root := proctest.Build(t), t.TempDir()
	t.Chdir(root)
	must(t, errors.Join(os.WriteFile("old.rdb", nil, 0o644), os.WriteFile("old.conf", nil, 0o644), os.WriteFile("users.acl", nil, 0o644)))
	n := proctest.StartNode(t, bin, "--dir", root+"/data", "--config", root+"/old.conf", "--set", "dbfilename=dump.rdb",
		"--set", "logfile=evald.log", "--set", "pidfile="+root+"/evald.pid", "--set", "aclfile="+root+"/users.acl",
		"--set", "archive-url=file://"+root+"/archive")
	c := n.Dial()
	c.Want("OK", "SET k v")
	c.Want("OK", "SAVE")
	must(t, os.Remove("users.acl"))
	c.Want("OK", "ACL SAVE")
	c.Want("OK", "CONFIG REWRITE")
	c.AwaitMatch("archive_last_checkpoint_time:[1-9]", "INFO persistence")
	must(t, os.Chmod("data/dump.rdb", 0o644))
	c.Want("OK", "SAVE")

	must(t, os.WriteFile("traffic.log", []byte(`1700000000.000000 [0 127.0.0.1:1] "GET" "k"`+"\n"), 0o600))
	other := proctest.StartNode(t, bin, "--in-memory")
	for _, line := range []string{
		"backup --addr SERVER --to copies/1",
		"export --addr SERVER --rdb new.rdb",
		"export --addr SERVER --rdb old.rdb --replace",
		"check copies/1",
		"restore --from copies/1 --dir from-backup",
		"restore --from file://ROOT/archive --dir from-archive",
		"import --from SERVER --to OTHER --resume import.json",
		"bench --addr OTHER --command PING --requests 10 --rounds 1 --save shared.json --html shared.html --hdr shared.hgrm",
		"bench --addr OTHER --monitor traffic.log --rounds 1 --save bench.json --html bench.html",
	} {
		args := strings.Fields(line)
		for i, arg := range args {
			args[i] = strings.NewReplacer("SERVER", n.Addr, "OTHER", other.Addr, "ROOT", root).Replace(arg)
		}
		proctest.Tool(t, bin, "", args...)
	}
	wantFiles(t, root, "data/evald.log", "data/backup/*/store", "archive/*", "from-archive/store/*.sst", "from-backup/store/*.sst",
		"users.acl", "evald.pid", "bench.html", "shared.hgrm")
	wantModes(t, root, "old.conf", "evald.pid", "shared.*")

	stop(t, n.Process)
	proctest.Tool(t, bin, "recovered", "restore", "--from", "copies/1", "--from", "data", "--dir", "by-plan", "--yes")
	wantModes(t, root, "old.conf", "shared.*")
}

func TestDirectoryOfRedis(t *testing.T) {
	testtier.Slow(t)
	bin, root := proctest.Build(t), t.TempDir()
	source := proctest.StartNode(t, bin, "--in-memory")
	source.Dial().Want("OK", "SET k v")
	proctest.Tool(t, bin, "", "export", "--addr", source.Addr, "--rdb", root+"/dump.rdb")
	for _, args := range [][]string{{"--set", "appendonly=no", "--set", "save="}, nil} {
		share(t, root)
		n := proctest.StartNode(t, bin, append(args, "--dir", root)...)
		n.Dial().Await("v", "GET k")
		wantModes(t, root)
		stop(t, n.Process)
	}
	wantFiles(t, root, "store")
}

// TestReadableStore starts in a directory that the operator also uses, and in which everyone can read everything.
func TestReadableStore(t *testing.T) {
	testtier.Slow(t)
	bin, root := proctest.Build(t), t.TempDir()
	n := proctest.StartNode(t, bin, "--dir", root+"/data", "--set", "dbfilename=dump.rdb")
	n.Dial().Want("OK", "SET k v")
	n.Dial().Want("OK", "SAVE")
	stop(t, n.Process)
	for _, name := range []string{"data/notes", "data/log/wal.1", "data/backup/mine/store/notes"} {
		path := filepath.Join(root, name)
		must(t, errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, nil, 0o644)))
	}
	share(t, root)

	proctest.Tool(t, bin, "intact", "check", n.Dir)
	proctest.Tool(t, bin, "restored", "restore", "--from", n.Dir, "--dir", t.TempDir())
	wantModes(t, root, "*", "*/*", "*/*/*", "*/*/*/*", "*/*/*/*/*") // these change no source

	n.Restart()
	n.Dial().Await("v", "GET k")
	wantModes(t, root, "data", "data/notes", "data/log", "data/log/*", "data/backup", "data/backup/*", "data/backup/mine/*",
		"data/backup/mine/*/*")
}

// user is the user and the group of the container image.
const user = 65532

func needRoot(t *testing.T) {
	t.Helper()
	if os.Getuid() != 0 {
		t.Skip("only root can run evald as another user")
	}
}

// startAsUser runs evald in root, a t.TempDir, until the test ends.
func startAsUser(t *testing.T, bin, root string, args ...string) {
	t.Helper()
	must(t, os.Chmod(filepath.Dir(root), 0o755)) // it holds bin too
	cmd := proctest.Command(bin, args...)
	cmd.SysProcAttr = cmp.Or(cmd.SysProcAttr, new(syscall.SysProcAttr))
	cmd.SysProcAttr.Credential = &syscall.Credential{Uid: user, Gid: user}
	cmd.Dir, cmd.Stderr = root, t.Output()
	must(t, cmd.Start())
	t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
	})
}

// TestVolumeOfAnotherUser has a store that the server reaches through its group, as with fsGroup in Kubernetes. Every chmod is refused.
func TestVolumeOfAnotherUser(t *testing.T) {
	testtier.Slow(t)
	needRoot(t)
	bin, root := proctest.Build(t), t.TempDir()
	n := proctest.StartNode(t, bin, "--dir", root+"/data")
	n.Dial().Want("OK", "SET k v")
	stop(t, n.Process)
	walk(t, root, func(name string, mode fs.FileMode) {
		if mode |= 0o060; mode.IsDir() {
			mode |= fs.ModeSetgid | 0o010
		}
		must(t, errors.Join(os.Chown(filepath.Join(root, name), 0, user), os.Chmod(filepath.Join(root, name), mode)))
	})
	startAsUser(t, bin, root, "serve", "--addr", n.Addr, "--dir", n.Dir)
	c := proctest.DialWhenUp(t, n.Addr)
	c.Await("v", "GET k")
	c.Want("OK", "SET k w")
}

// TestProjectWithDataOfAnotherUser has a data directory inside a project, as a container's volume may be.
func TestProjectWithDataOfAnotherUser(t *testing.T) {
	testtier.Slow(t)
	needRoot(t)
	bin, root, addr := proctest.Build(t), t.TempDir(), proctest.FreeAddr(t)
	must(t, os.Mkdir(root+"/data", 0o700))
	must(t, os.WriteFile(root+"/evald-project.json", []byte(`{"exclude": ["data"]}`), 0o644))
	save := func(result string) {
		must(t, os.WriteFile(root+"/l.lua", []byte("#!lua name=l\nredis.register_function('f', function() return "+result+" end)\n"), 0o644))
	}
	save("1")
	startAsUser(t, bin, root, "dev", "--addr", addr, "--no-console")
	c := proctest.DialWhenUp(t, addr)
	c.Await("1", "FCALL f 0")
	save("2")
	c.Await("2", "FCALL f 0")
}

func TestCluster(t *testing.T) {
	testtier.Slow(t)
	bin := proctest.Build(t)
	c := proctest.StartCluster(t, bin, 3) // two of the nodes begin with a snapshot
	root := filepath.Dir(c.Dir(0))
	c.DialLeader(t).Await("OK", "SET k v")
	stop(t, c.Nodes[2])
	proctest.Tool(t, bin, "recovered", "restore", "--from", c.Dir(2), "--dir", root+"/recovered", "--yes")
	wantFiles(t, root, "2/log/wal.*", "2/store/*.sst", "2/replica", "recovered/store")
	wantModes(t, root)

	must(t, errors.Join(os.MkdirAll(c.Dir(2)+"/copy/store", 0o755), os.WriteFile(c.Dir(2)+"/copy/store/000001.sst", nil, 0o644)))
	share(t, c.Dir(2))
	c.Start(t, 2)
	c.AwaitWhole(t)
	wantModes(t, root, "2/copy")
}

func TestShards(t *testing.T) {
	testtier.Slow(t)
	bin, root := proctest.Build(t), t.TempDir()
	s := proctest.StartShards(t, bin, 2, 1, "--set", "archive-url=file://"+root+"/archive")
	for i := range 2 {
		s.DialShard(t, i, 0).AwaitMatch("archive_last_checkpoint_time:[1-9]", "INFO persistence")
	}
	proctest.Tool(t, bin, "", "backup", "--addr", s.Addrs[0], "--to", root+"/backup")
	stop(t, s.Nodes[0])
	proctest.Tool(t, bin, "--shards 2", "restore", "--from", root+"/backup", "--dir", root+"/from-backup")
	proctest.Tool(t, bin, "--shards 2", "restore", "--from", "file://"+root+"/archive", "--until", "latest", "--dir", root+"/from-archive")
	proctest.Tool(t, bin, "--shards 2", "restore", "--from", s.Dir(0), "--dir", root+"/by-plan", "--yes")
	wantFiles(t, root, "backup/backup.json", "backup/shard-1/store", "from-backup/shard-1/store", "from-archive/shard-1/store",
		"by-plan/shard-1/store")
	wantModes(t, root)
	wantFiles(t, s.Dir(0), "shard.json", "shard-1/store")
	wantModes(t, filepath.Dir(s.Dir(0)))
}
