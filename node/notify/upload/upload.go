// Package upload stores files on an SFTP server.
//
// It makes a single attempt, and never talks to a server whose host key is not the expected one. A file appears under its
// name only when it is complete, and replaces an earlier file of that name, so an upload can safely be repeated.
//
//	server := upload.Server{URL: "sftp://files.example.com/cdrs", User: user, Password: password, HostKey: "SHA256:..."}
//	err := server.Put(ctx, "calls.csv", file)
package upload

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/url"
	"path"
	"strings"
	"time"

	"github.com/pkg/sftp"
	"golang.org/x/crypto/ssh"

	"tandem/node/host/outbound"
)

// maxSilence is how long the server may send nothing.
const maxSilence = time.Minute

// Server is a directory on an SFTP server, and our account there.
type Server struct {
	// URL is sftp://HOST[:PORT][/DIRECTORY]. The directory is an absolute path, unless it begins with /~/. Without a directory,
	// files go to the directory in which the user starts.
	URL            string
	User, Password string
	HostKey        string // the fingerprint of one of the server's keys, as ssh-keygen -l prints it: "SHA256:..."
	// Dial opens the connection to the server. If it is nil, the host's network is used.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
}

// Put stores a file. It returns nil once the server has the whole file under its name.
func (s Server) Put(ctx context.Context, name string, content *io.SectionReader) error {
	return s.session(ctx, func(c *sftp.Client, dir string) error {
		temporary, final := path.Join(dir, "."+rand.Text()+".part"), path.Join(dir, name)
		err := write(c, temporary, content)
		if err == nil {
			err = replace(c, temporary, final)
		}
		if err != nil {
			_ = c.Remove(temporary) // the first error is the one that matters
		}
		return err
	})
}

// Test checks that a file can be written to the directory, and removes that file again.
func (s Server) Test(ctx context.Context) error {
	return s.session(ctx, func(c *sftp.Client, dir string) error {
		name := path.Join(dir, "."+rand.Text()+".part")
		return cmp.Or(write(c, name, io.NewSectionReader(strings.NewReader("test\n"), 0, 5)), c.Remove(name))
	})
}

func write(c *sftp.Client, name string, content *io.SectionReader) error {
	f, err := c.Create(name)
	if err != nil {
		return fmt.Errorf("create a file in %s: %w", path.Dir(name), err)
	}
	_, err = f.ReadFrom(content)
	if err = cmp.Or(err, f.Close()); err != nil {
		return fmt.Errorf("write the file: %w", err)
	}
	info, err := c.Stat(name)
	if err == nil && info.Size() != content.Size() {
		err = fmt.Errorf("the server has stored %d of %d bytes", info.Size(), content.Size())
	}
	return err
}

// replace renames a file. In version 3 of the protocol, a plain rename fails if the new name exists.
func replace(c *sftp.Client, from, to string) error {
	if _, atomic := c.HasExtension("posix-rename@openssh.com"); atomic {
		return c.PosixRename(from, to)
	}
	if c.Rename(from, to) == nil {
		return nil
	}
	if err := c.Remove(to); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return c.Rename(from, to)
}

// errOtherKey means that the server has shown a host key that is not the expected one.
var errOtherKey = errors.New("host_key does not match")

// session signs in and calls work. A server has several host keys, but shows only one in each connection. The fingerprint
// does not say which kind is meant, so session asks for one kind after the other.
func (s Server) session(ctx context.Context, work func(c *sftp.Client, dir string) error) error {
	u, err := url.Parse(s.URL)
	if err != nil {
		return err
	}
	dir := u.Path
	if dir == "" || strings.HasPrefix(dir+"/", "/~/") {
		dir = "." + strings.TrimPrefix(dir, "/~")
	}
	var first error
	for _, kinds := range [][]string{
		{ssh.KeyAlgoED25519}, {ssh.KeyAlgoECDSA256, ssh.KeyAlgoECDSA384, ssh.KeyAlgoECDSA521}, {ssh.KeyAlgoRSASHA512, ssh.KeyAlgoRSASHA256},
	} {
		err = s.connect(ctx, net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "22")), kinds, func(c *sftp.Client) error { return work(c, dir) })
		_, lacksKind := errors.AsType[*ssh.AlgorithmNegotiationError](err)
		if errors.Is(err, errOtherKey) {
			first = cmp.Or(first, err)
		} else if !lacksKind {
			first = nil
			break
		}
	}
	if err = cmp.Or(first, err); err != nil {
		return fmt.Errorf("%s: %w", u.Host, cmp.Or(ctx.Err(), err))
	}
	return nil
}

func (s Server) connect(ctx context.Context, address string, keyKinds []string, work func(*sftp.Client) error) error {
	conn, err := outbound.Config{Dial: s.Dial, Timeout: maxSilence}.Connect(ctx, "tcp", address)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	secure, channels, requests, err := ssh.NewClientConn(watchedConn{conn}, address, &ssh.ClientConfig{
		User: s.User, Auth: []ssh.AuthMethod{ssh.Password(s.Password), ssh.KeyboardInteractive(s.answer)}, HostKeyAlgorithms: keyKinds,
		HostKeyCallback: func(_ string, _ net.Addr, key ssh.PublicKey) error {
			if shown := ssh.FingerprintSHA256(key); shown != s.HostKey {
				return fmt.Errorf("%w: the server shows %s", errOtherKey, shown)
			}
			return nil
		},
	})
	if err != nil {
		return err
	}
	c, err := sftp.NewClient(ssh.NewClient(secure, channels, requests), sftp.UseConcurrentWrites(true))
	if err != nil {
		return err
	}
	defer c.Close()
	defer conn.Close() // first, so that closing the client does not wait for the server
	return work(c)
}

// answer gives the password to a server that asks for it in a dialogue (RFC 4256).
func (s Server) answer(_, _ string, questions []string, _ []bool) ([]string, error) {
	if len(questions) > 1 {
		return nil, errors.New("the server asks for more than a password")
	}
	return []string{s.Password}[:len(questions)], nil
}

// watchedConn fails when the server has been silent for maxSilence.
type watchedConn struct{ net.Conn }

func (c watchedConn) Read(p []byte) (int, error) {
	if err := c.SetDeadline(time.Now().Add(maxSilence)); err != nil {
		return 0, err
	}
	return c.Conn.Read(p)
}
