//go:build e2e && counterparts

package e2e_test

import (
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"tandem/node/call/passport/passporttest"
	"tandem/node/notify/mail"
)

const postfixMain = `compatibility_level = 3.6
queue_directory = $DIR/queue
data_directory = $DIR/data
maillog_file = /dev/stdout
myhostname = mail.example.com
mydestination =
inet_protocols = ipv4
alias_maps =
default_transport = error
smtpd_peername_lookup = no
smtpd_error_sleep_time = 0
smtpd_tls_security_level = encrypt
smtpd_tls_chain_files = $DIR/etc/server.pem
smtpd_sasl_auth_enable = yes
smtpd_sasl_local_domain = example.com
cyrus_sasl_config_path = $DIR/etc/sasl
smtpd_relay_restrictions = permit_sasl_authenticated, reject
smtpd_sender_login_maps = inline:{ tandem@example.com=tandem@example.com }
smtpd_sender_restrictions = reject_authenticated_sender_login_mismatch
virtual_mailbox_domains = example.com
virtual_mailbox_base = $DIR/mail
virtual_mailbox_maps = inline:{ noc@example.com=noc/, boss@example.com=boss/ }
virtual_uid_maps = static:65534
virtual_gid_maps = static:65534
`

const postfixMaster = `127.0.0.1:2587 inet n - n - - smtpd
cleanup unix n - n - 0 cleanup
qmgr unix n - n 300 1 qmgr
tlsmgr unix - - n 1000? 1 tlsmgr
rewrite unix - - n - - trivial-rewrite
bounce unix - - n - 0 bounce
defer unix - - n - 0 bounce
trace unix - - n - 0 bounce
proxymap unix - - n - - proxymap
error unix - - n - - error
virtual unix - n n - - virtual
anvil unix - - n - 1 anvil
postlog unix-dgram n - n - 1 postlogd
`

// sharedDir returns a temporary directory that a server can enter after it has given up root, and creates files in it. A name that
// ends with a slash is a directory in which everybody may write.
func sharedDir(t *testing.T, files map[string]string) string {
	dir := t.TempDir()
	succeeds(t, errors.Join(os.Chmod(filepath.Dir(dir), 0o755), os.Chmod(dir, 0o755)))
	for name, text := range files {
		path := filepath.Join(dir, name)
		if strings.HasSuffix(name, "/") {
			succeeds(t, errors.Join(os.MkdirAll(path, 0o777), os.Chmod(path, 0o777)))
		} else {
			succeeds(t, errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(strings.ReplaceAll(text, "$DIR", dir)), 0o644)))
		}
	}
	return dir
}

// awaitLog waits until a process has logged a text.
func (p *process) awaitLog(text string) {
	p.t.Helper()
	within(p.t, time.Minute, p.name+" logs "+text, func() (bool, string) {
		log, _ := os.ReadFile(p.log) // a missing file holds nothing
		return strings.Contains(string(log), text), ""
	})
}

// startPostfix starts a submission server that needs STARTTLS and a password. It returns an account there, and the directory
// of the mailboxes.
func startPostfix(t *testing.T) (mail.Server, string) {
	root := passporttest.NewRoot("root")
	server := root.Server()
	dir := sharedDir(t, map[string]string{
		"etc/main.cf": postfixMain, "etc/master.cf": postfixMaster, "etc/server.pem": server.KeyPEM() + server.PEM(), "mail/": "", "queue/.keep": "",
		"etc/sasl/smtpd.conf": "pwcheck_method: auxprop\nauxprop_plugin: sasldb\nmech_list: PLAIN LOGIN\nsasldb_path: $DIR/users\n",
	})
	etc, users := filepath.Join(dir, "etc"), filepath.Join(dir, "users")
	for _, cmd := range []*exec.Cmd{
		exec.Command("saslpasswd2", "-p", "-c", "-f", users, "-u", "example.com", "tandem"), exec.Command("postfix", "-c", etc, "check"),
	} {
		cmd.Stdin = strings.NewReader("open-sesame")
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", cmd, err, out)
		}
	}
	succeeds(t, os.Chmod(users, 0o644))
	master := exec.Command("/usr/lib/postfix/sbin/master", "-c", etc, "-i")
	master.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID} // its children die with it
	launch(t, dir, "postfix", master).awaitLog("daemon started")
	account := mail.Server{
		URL: "smtp://127.0.0.1:2587", User: "tandem@example.com", Password: "open-sesame", From: "tandem@example.com",
		CA: x509.NewCertPool(), Receipts: new(mail.Receipts),
	}
	account.CA.AddCert(root.Certificate)
	return account, filepath.Join(dir, "mail")
}

func TestCounterpartPostfix(t *testing.T) {
	account, mailboxes := startPostfix(t)
	for want, spoil := range map[string]func(*mail.Server){
		"535":                     func(s *mail.Server) { s.Password = "wrong" },
		"Access denied":           func(s *mail.Server) { s.User = "" },
		"Sender address rejected": func(s *mail.Server) { s.From = "other@example.com" },
		"STARTTLS":                func(s *mail.Server) { s.URL, s.User = "smtp+plain://127.0.0.1:2587", "" },
		"certificate":             func(s *mail.Server) { s.CA = x509.NewCertPool() },
	} {
		broken := account
		spoil(&broken)
		if err := broken.Send(t.Context(), mail.Message{To: []string{"noc@example.com"}}); !strings.Contains(fmt.Sprint(err), want) || mail.Rejected(err) {
			t.Errorf("want a fault of the channel with %q, so that the mail waits: %v", want, err)
		}
	}

	alarm := mail.Message{ID: "alarm-7", To: []string{"left@example.com", "noc@example.com"}, Subject: "down", Text: "gateway telco does not answer"}
	for range 2 {
		if err := account.Send(t.Context(), alarm); !mail.Permanent(err) || !strings.Contains(err.Error(), "left@example.com") {
			t.Errorf("want a permanent rejection of one recipient: %v", err)
		}
	}
	succeeds(t, account.Send(t.Context(), mail.Message{To: []string{"boss@example.com"}, Text: "last"}))
	var got []string
	within(t, time.Minute, "Postfix has delivered all mail", func() (bool, string) {
		queued, _ := filepath.Glob(filepath.Join(mailboxes, "../queue/[ai][cn]*/*")) // in active and incoming; the patterns are valid
		got, _ = filepath.Glob(filepath.Join(mailboxes, "*/new/*"))
		return len(queued) == 0 && len(got) >= 2, fmt.Sprint(queued, got)
	})
	text, err := os.ReadFile(got[1])
	if len(got) != 2 || !strings.Contains(string(text), alarm.Text) || !strings.Contains(string(text), "SMTPSA id") {
		t.Errorf("want one mail each for boss and noc, sent with TLS and a password: %v, %v\n%s", got, err, text)
	}
}
