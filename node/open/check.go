package open

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"os/exec"

	"golang.org/x/sys/unix"

	"tandem/cluster"
	"tandem/fsm/members"
	"tandem/node/failover/address"
	"tandem/node/failover/repair"
	"tandem/node/host/certs"
	"tandem/node/host/config"
	"tandem/node/host/datadir"
)

// Check looks for problems that would keep a node with a valid configuration from running on this host. It checks
// files, certificates, interfaces and addresses. Errors are of type [config.Error] and do not name the configuration
// file; [config.In] adds the name.
func Check(file config.Config) error {
	o := &Resources{dir: datadir.Of(&file), file: file}
	if err := o.checkFiles(); err != nil {
		return err
	}
	if err := file.CheckPeers(func(peers []string) []string { return cluster.Resolve(context.Background(), peers) }); err != nil {
		return err
	}
	all, err := address.Interfaces()
	if err != nil {
		return err
	}
	if err := here("cluster.bind", file.Cluster.Bind, all); err != nil {
		return err
	}
	for _, l := range []struct{ key, at string }{{"http.listen", file.HTTP.Listen}, {"panel.listen", file.Panel.Listen}} {
		if at, err := netip.ParseAddrPort(l.at); err == nil && !at.Addr().IsUnspecified() {
			if err := here(l.key, at.Addr().String(), all); err != nil {
				return err
			}
		}
	}
	for i := range file.Address {
		if key, err := o.checkAddress(&file.Address[i], all); err != nil {
			return &config.Error{Key: key, Entry: i + 1, Problem: err.Error()}
		}
	}
	return nil
}

// CheckH323 returns a message for the operator that says whether H.323 calls would survive a node failover. The result
// depends on the node's configuration and on the privileges of the calling process.
func CheckH323(file config.Config) string {
	const lost = "H.323 calls, if you have any, end when their node fails: "
	for _, a := range file.Address {
		if a.Move == members.MoveReinvite {
			return lost + "the address " + a.IP + ` has move = "reinvite"`
		}
	}
	if err := repair.Available(); err != nil {
		return lost + err.Error()
	}
	return "H.323 calls can survive a node failover, if the cluster has at least three nodes"
}

// checkFiles checks the data directory and all files that the configuration refers to.
func (o *Resources) checkFiles() error {
	dir := o.file.Node.DataDir
	wrong := func(problem string, cause error) error {
		return &config.Error{Key: "node.data_dir", Problem: dir + " " + problem, Cause: cause}
	}
	switch info, err := os.Stat(dir); {
	case errors.Is(err, fs.ErrNotExist):
		return wrong(`does not exist: it must be the directory that "tandem init" created for this node`, datadir.ErrNotInitialized)
	case err != nil:
		return wrong("cannot be used: "+err.Error(), err)
	case !info.IsDir():
		return wrong("is not a directory", nil)
	}
	if err := unix.Access(dir, unix.R_OK|unix.W_OK|unix.X_OK); err != nil {
		return wrong(fmt.Sprintf("cannot be written by user %d: %v", os.Geteuid(), err), err)
	}
	if _, _, err := o.dir.Identity(); err != nil {
		return err
	}
	for _, name := range []string{datadir.FileGossipKey, datadir.FileClusterKey} {
		if _, err := datadir.ReadKeys(o.dir.Path(name)); err != nil {
			return wrong("cannot be used: "+err.Error(), err)
		}
	}
	_, err := certs.Load(&o.file.SIP)
	return err
}

// here checks that text is an IP address of this host. If it is not, the error names the given configuration key.
func here(key, text string, all []address.Interface) error {
	ip, err := netip.ParseAddr(text)
	if err != nil {
		return &config.Error{Key: key, Problem: err.Error()}
	}
	switch ok, err := address.Here(ip); {
	case err != nil:
		return &config.Error{Key: key, Problem: err.Error()}
	case !ok:
		return &config.Error{Key: key, Problem: fmt.Sprintf("%s is not an address of this host (%s)", ip, address.Describe(all))}
	}
	return nil
}

// checkAddress checks a service address. On failure, it also returns the name of the invalid configuration key.
func (o *Resources) checkAddress(a *config.Address, all []address.Interface) (key string, err error) {
	ip, err := netip.ParseAddr(a.IP)
	if err != nil {
		return "address.ip", err
	}
	switch a.Move {
	case address.Netlink:
		if _, err := address.Place(all, ip, a.Interface); errors.Is(err, address.ErrOwn) {
			return "address.ip", fmt.Errorf("%w: moving the address would take the host off the network; use a spare address that no host has", err)
		} else if err != nil {
			return "address.interface", err
		}
		return "address.move", mayMove(a.Move)
	case members.MoveBGP, members.MoveAWS, members.MoveHetzner:
		if at, own := address.OwnerOf(all, ip); own && at != "lo" {
			return "address.ip", fmt.Errorf("%s is configured on %s: remove it there, because the node adds and removes it", ip, at)
		}
		return "address.move", mayMove(a.Move)
	case address.Hook:
		if _, err := exec.LookPath(a.Hook); err != nil {
			return "address.hook", fmt.Errorf("%s cannot be run: %w", a.Hook, errors.Unwrap(err))
		}
		return "", nil
	}
	if err := here("address.ip", a.IP, all); err != nil {
		return "address.ip", errors.New(err.(*config.Error).Problem + `; a floating address needs move = "netlink" or "hook"`)
	}
	at, own := address.OwnerOf(all, ip)
	if alone := len(o.file.Cluster.Join) == 0; a.Move == address.Bind && own && at != "lo" && !alone {
		return "address.move", fmt.Errorf("\"bind\" needs an address that every node has, but %s is only on %s of this host, "+
			`so its calls could not fail over; use "reinvite", or a spare address with "netlink"`, a.IP, at)
	}
	return "", nil
}

// mayMove checks that this process has CAP_NET_ADMIN and CAP_NET_RAW. It needs these Linux capabilities to add an IP
// address to the host and to announce the address on the network.
func mayMove(kind string) error {
	header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var data [2]unix.CapUserData
	if err := unix.Capget(&header, &data[0]); err != nil {
		return fmt.Errorf("read capabilities: %w", err)
	}
	for _, c := range []struct {
		name string
		bit  int
	}{{"CAP_NET_ADMIN", unix.CAP_NET_ADMIN}, {"CAP_NET_RAW", unix.CAP_NET_RAW}} {
		if data[0].Effective&(1<<c.bit) == 0 {
			return fmt.Errorf(`%q needs %s, which user %d does not have: run Tandem with its systemd unit, or as root`, kind, c.name, os.Geteuid())
		}
	}
	return nil
}
