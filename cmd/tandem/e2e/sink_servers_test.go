//go:build e2e

package e2e_test

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
)

const (
	sinkIP       = "127.0.0.81"
	sinkPassword = "open-sesame"
)

// sinkServer is a real server that receives CDRs.
type sinkServer struct {
	kind, url, user string
	command         []string
	ready           string                           // text in its log that shows that it is ready
	sql             func(string) (string, error)     // runs a query and returns tab-separated rows; nil if it is not a database
	ids             func() (ids []string, err error) // returns the IDs of the CDRs that it has received

	t    *testing.T
	dir  string
	proc *process
}

// sinkServers starts PostgreSQL, and at full length ClickHouse, NATS and FreeRADIUS.
func sinkServers(t *testing.T) (out []*sinkServer) {
	all := []func(*sinkServer){(*sinkServer).postgres, (*sinkServer).clickHouse, (*sinkServer).nats, (*sinkServer).freeRADIUS}
	for _, configure := range length(all[:1], all) {
		s := &sinkServer{t: t, dir: t.TempDir()}
		configure(s)
		s.start()
		out = append(out, s)
	}
	return out
}

// contained runs a program as the user nobody, because the servers refuse to run as root. The program is the first
// process of a PID namespace, so all its children die with it, as in a crash of the machine.
func contained(command ...string) *exec.Cmd {
	const nobody = 65534
	cmd := exec.Command(command[0], command[1:]...)
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags:  syscall.CLONE_NEWUSER | syscall.CLONE_NEWPID | syscall.CLONE_NEWIPC,
		UidMappings: []syscall.SysProcIDMap{{ContainerID: nobody, HostID: os.Getuid(), Size: 1}},
		GidMappings: []syscall.SysProcIDMap{{ContainerID: nobody, HostID: os.Getgid(), Size: 1}},
	}
	return cmd
}

func (s *sinkServer) start() {
	s.write(s.kind+".log", "")
	s.proc = launch(s.t, s.dir, s.kind, contained(s.command...))
	within(s.t, time.Minute, s.kind+" is up", func() (bool, string) {
		if !s.proc.running() {
			s.t.Fatalf("%s has ended", s.kind)
		}
		log, _ := os.ReadFile(s.proc.log)
		return strings.Contains(string(log), s.ready), ""
	})
}

func (s *sinkServer) write(name, text string) string {
	path := filepath.Join(s.dir, name)
	text = strings.NewReplacer("$IP", sinkIP, "$PASSWORD", sinkPassword, "$DIR", s.dir).Replace(text)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		s.t.Fatal(err)
	}
	return path
}

func (s *sinkServer) column(query string) func() ([]string, error) {
	return func() ([]string, error) {
		rows, err := s.sql(query)
		return strings.Fields(rows), err
	}
}

func (s *sinkServer) postgres() {
	bin := "" // on Debian, the programs are not in PATH
	if found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/initdb"); len(found) > 0 {
		bin = strings.TrimSuffix(found[0], "initdb")
	}
	data := filepath.Join(s.dir, "data")
	initdb := contained(bin+"initdb", "-N", "-D", data, "-U", "tandem", "-A", "scram-sha-256", "-E", "UTF8", "--no-locale", "--pwfile", s.write("password", sinkPassword))
	if out, err := initdb.CombinedOutput(); err != nil {
		s.t.Fatalf("initdb: %v\n%s", err, out)
	}
	s.kind, s.user, s.url, s.ready = "postgres", "tandem", "postgres://"+sinkIP+":15432/postgres", "ready to accept"
	// With synchronous commits off, a crash loses the last seconds of data, unless the sink turns them on for its own
	// transactions.
	s.command = []string{bin + "postgres", "-D", data, "-h", sinkIP, "-p", "15432", "-k", "", "-F",
		"--synchronous_commit=off", "--wal_writer_delay=10s", "--dynamic_shared_memory_type=mmap"}
	s.sql = func(query string) (string, error) {
		out, err := exec.Command(bin+"psql", "-XAtF\t", "-c", query, s.url+"?user=tandem&password="+sinkPassword).CombinedOutput()
		return strings.TrimSpace(string(out)), err
	}
	s.ids = s.column("SELECT id FROM tandem_cdr")
}

func (s *sinkServer) clickHouse() {
	s.kind, s.url, s.ready = "clickhouse", "http://"+sinkIP+":18123", "Ready for connections"
	shard := func(database string) string { // the server treats a shard with its own database as remote
		return "<shard><replica><host>$IP</host><port>19000</port><password>$PASSWORD</password><default_database>" + database + "</default_database></replica></shard>"
	}
	s.command = []string{"clickhouse-server", "--config-file", s.write("config.xml", `<yandex>
		<logger><level>information</level><console>1</console></logger><listen_host>$IP</listen_host><http_port>18123</http_port>
		<path>$DIR/</path><mark_cache_size>100000000</mark_cache_size><timezone>Asia/Tokyo</timezone>
		<tcp_port>19000</tcp_port><remote_servers><two>`+shard("one")+shard("two")+`</two></remote_servers>
		<profiles><default/></profiles><quotas><default/></quotas><users><default>
		<password>$PASSWORD</password><networks><ip>::/0</ip></networks><profile>default</profile><quota>default</quota>
		</default></users></yandex>`)}
	s.sql = func(query string) (string, error) {
		res, err := http.Post(s.url+"?password="+sinkPassword, "text/plain", strings.NewReader(query))
		if err != nil {
			return "", err
		}
		defer res.Body.Close()
		out, err := io.ReadAll(res.Body)
		if res.StatusCode != http.StatusOK {
			err = fmt.Errorf("status %s", res.Status)
		}
		return strings.TrimSpace(string(out)), err
	}
	s.ids = s.column("SELECT id FROM tandem_cdr FINAL")
}

func (s *sinkServer) nats() {
	s.kind, s.url, s.ready = "nats", "nats://"+sinkIP+":14222", "Server is ready"
	s.command = []string{"nats-server", "-a", sinkIP, "-p", "14222", "-js", "-sd", s.dir, "--auth", sinkPassword}
	s.ids = func() (ids []string, _ error) {
		conn, err := nats.Connect(s.url, nats.Token(sinkPassword))
		if err != nil {
			return nil, err
		}
		defer conn.Close()
		stream, _ := conn.JetStream()
		for seq := uint64(1); ; seq++ {
			m, err := stream.GetMsg("TANDEM_CDR", seq)
			if err != nil {
				return ids, nil // the end of the stream
			}
			ids = append(ids, submatches(jsonID, string(m.Data))...)
		}
	}
}

func (s *sinkServer) freeRADIUS() {
	s.kind, s.url, s.ready = "radius", "udp://"+sinkIP+":11813", "Ready to process requests"
	s.write("radiusd.conf", `
		prefix = /usr
		localstatedir = $DIR
		logdir = $DIR
		run_dir = $DIR
		libdir = /usr/lib/freeradius
		client nodes {
			ipaddr = 127.0.0.0/8
			secret = $PASSWORD
		}
		modules {
			detail {
				filename = $DIR/detail
			}
		}
		server default {
			listen {
				type = acct
				ipaddr = $IP
				port = 11813
			}
			accounting {
				detail
			}
		}
	`)
	s.command = []string{"freeradius", "-f", "-l", "stdout", "-d", s.dir}
	s.ids = func() ([]string, error) { // a detail file has no unique key, so it keeps duplicates
		text, err := os.ReadFile(filepath.Join(s.dir, "detail"))
		return withoutRepeats(submatches(`Cisco-AVPair = "tandem-id=(\d+)"`, string(text))), err
	}
}

const jsonID = `\{"id":"?([-\d]+)`

func submatches(pattern, text string) (out []string) {
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		out = append(out, m[1])
	}
	return out
}

func withoutRepeats(list []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(list)))
}

// eachOnce checks that ids are the numbers from 1 to n.
func eachOnce(t *testing.T, where string, ids []string, n int) {
	t.Helper()
	distinct, missing := withoutRepeats(ids), 0
	for i := range n {
		if _, found := slices.BinarySearch(distinct, fmt.Sprint(i+1)); !found {
			missing++
		}
	}
	t.Logf("%s: %d records of %d CDRs, %d twice, %d missing", where, len(ids), n, len(ids)-len(distinct), missing)
	if len(ids) != n || missing > 0 {
		t.Fail()
	}
}
