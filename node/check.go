package node

import (
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"os/exec"

	"golang.org/x/sys/unix"

	"tandem/node/failover/address"
	"tandem/node/host/certs"
	"tandem/node/host/config"
	"tandem/node/host/datadir"
)

// Check looks for problems that would keep a node with a valid configuration from running on this host. It checks
// files, certificates, interfaces and addresses. Errors are of type [config.Error] and lack the file name, which
// [config.In] adds.
func Check(file config.Config) error {
	o := &opening{dir: datadir.Of(&file), file: file}
	if err := o.checkFiles(); err != nil {
		return err
	}
	all, err := address.Interfaces()
	if err != nil {
		return err
	}
	if err := here("cluster.bind", file.Cluster.Bind, all); err != nil {
		return err
	}
	if at, err := netip.ParseAddrPort(file.HTTP.Listen); err == nil && !at.Addr().IsUnspecified() {
		if err := here("http.listen", at.Addr().String(), all); err != nil {
			return err
		}
	}
	for i := range file.Address {
		if key, err := o.checkAddress(&file.Address[i], all); err != nil {
			return &config.Error{Key: key, Entry: i + 1, Problem: err.Error()}
		}
	}
	return nil
}

// checkFiles checks the data directory and all files that the configuration refers to.
func (o *opening) checkFiles() error {
	dir := o.file.Node.DataDir
	wrong := func(problem string, cause error) error {
		return &config.Error{Key: "node.data_dir", Problem: dir + " " + problem, Cause: cause}
	}
	switch info, err := os.Stat(dir); {
	case errors.Is(err, fs.ErrNotExist):
		return wrong("is not there: it is the directory that \"tandem init\" made for this node", datadir.ErrNotInitialized)
	case err != nil:
		return wrong("cannot be used: "+err.Error(), err)
	case !info.IsDir():
		return wrong("is no directory", nil)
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

// here returns an error for the given configuration key unless text is an IP address of this host.
func here(key, text string, all []address.Interface) error {
	ip, err := netip.ParseAddr(text)
	if err != nil {
		return &config.Error{Key: key, Problem: err.Error()}
	}
	switch ok, err := address.Here(ip); {
	case err != nil:
		return &config.Error{Key: key, Problem: err.Error()}
	case !ok:
		return &config.Error{Key: key, Problem: fmt.Sprintf("%s is no address of this host (%s)", ip, address.Describe(all))}
	}
	return nil
}

// checkAddress checks a service address. With an error, it returns the configuration key that is invalid.
func (o *opening) checkAddress(a *config.Address, all []address.Interface) (key string, err error) {
	ip, err := netip.ParseAddr(a.IP)
	if err != nil {
		return "address.ip", err
	}
	switch a.Move {
	case address.Netlink:
		if _, err := address.Place(all, ip, a.Interface); errors.Is(err, address.ErrOwn) {
			return "address.ip", fmt.Errorf("%w: it would be off the network when the address moves; write one that no host has", err)
		} else if err != nil {
			return "address.interface", err
		}
		return "address.move", mayMove()
	case address.Hook:
		if _, err := exec.LookPath(a.Hook); err != nil {
			return "address.hook", fmt.Errorf("%s cannot be run: %w", a.Hook, errors.Unwrap(err))
		}
		return "", nil
	}
	if err := here("address.ip", a.IP, all); err != nil {
		return "address.ip", errors.New(err.(*config.Error).Problem + "; one that is to come and go needs move = \"netlink\" or \"hook\"")
	}
	at, own := address.OwnerOf(all, ip)
	if alone := len(o.file.Cluster.Join) == 0; a.Move == address.Bind && own && at != "lo" && !alone {
		return "address.move", fmt.Errorf("\"bind\" is for addresses that every node has, and %s is on %s of this host alone: its calls would die with it; "+
			"want \"reinvite\", or an address of its own and \"netlink\"", a.IP, at)
	}
	return "", nil
}

// mayMove returns an error unless this process has the capabilities to add addresses to the host and announce them.
func mayMove() error {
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
			return fmt.Errorf("\"netlink\" needs %s, which user %d does not have here: run it as the systemd unit does, or as root", c.name, os.Geteuid())
		}
	}
	return nil
}
