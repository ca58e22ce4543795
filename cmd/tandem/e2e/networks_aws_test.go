//go:build e2e && networks

package e2e_test

import (
	"bytes"
	"encoding/xml"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// cloudDelay is how long the cloud takes to move an address.
const cloudDelay = 3 * time.Second

// cloud simulates EC2. moto_server keeps the state, and the site's router acts as the Internet gateway. A proxy in front
// of moto adds what moto lacks: the delay, expired credentials, and the private address of an association.
type cloud struct {
	*site
	moto     *http.Client
	down     atomic.Bool // the EC2 API fails
	home     string      // the directory of the nodes' credentials
	macs     []string    // pairs of a MAC address of moto 5.1, which is malformed, and the host's MAC address
	cutovers cutovers

	mu       sync.Mutex            // guards the maps, and keeps the router in step with moto
	private  map[string]string     // by allocation ID
	metadata map[string]string     // by path
	answers  map[string]motoAnswer // by request, since the last move; moto is slow enough to distort the measurement
}

type motoAnswer struct {
	status int
	body   []byte
}

// installAWS installs a cluster with Elastic IPs. Each host has its own three secondary addresses, as in separate zones.
func (s *site) installAWS() *cloud {
	t := s.net.t
	c := &cloud{site: s, home: t.TempDir(), private: map[string]string{}, answers: map[string]motoAnswer{}}
	c.moto = &http.Client{Transport: &http.Transport{DialContext: s.router.dial}}
	launch(t, c.home, "moto", s.router.command(os.Getenv("TANDEM_MOTO"), "-H", "127.0.0.1", "-p", "5000"))
	within(t, time.Minute, "moto has started", func() (bool, string) {
		status, body := c.forward("Action=DescribeAddresses")
		return status == http.StatusOK, string(body)
	})
	vpc := c.create("vpcId", "CreateVpc&CidrBlock=10.0.0.0/16")
	subnet := c.create("subnetId", "CreateSubnet&CidrBlock=10.0.0.0/24&VpcId="+vpc)
	connect := s.net.prepare
	s.net.prepare = func(node int, h *host) {
		connect(node, h)
		c.create("allocationId", fmt.Sprint("AllocateAddress&Domain=vpc&Address=203.0.113.", 21+node))
		action := fmt.Sprintf("CreateNetworkInterface&SubnetId=%s&PrivateIpAddresses.1.Primary=true&PrivateIpAddresses.1.PrivateIpAddress=%s", subnet, h.ip)
		for i := 2; i <= 4; i++ {
			ip := fmt.Sprintf("10.0.0.1%d%d", node, i)
			h.has(ip + "/24")
			action += fmt.Sprintf("&PrivateIpAddresses.%[1]d.Primary=false&PrivateIpAddresses.%[1]d.PrivateIpAddress=%s", i, ip)
		}
		mac := fmt.Sprint("02:00:00:00:00:1", node)
		c.macs = append(c.macs, c.create("macAddress", action), mac)
		s.net.ip("-n", h.name, "link", "set", "eth0", "address", mac)
		c.setKey(node, "valid")
	}
	s.serveAPI(c)
	s.net.boot = func(_ *installed, node int) []string { return c.environment(node) }
	s.installed = s.net.install("--service", routedServices, "--move", "aws", "--aws-region", "us-east-1")
	s.awaitCheck(0, "is valid", c.environment(0)...)
	return c
}

// serveAPI serves a cloud's API on the router.
func (s *site) serveAPI(api http.Handler) {
	t := s.net.t
	var listener net.Listener
	succeeds(t, s.router.do(func() (err error) {
		listener, err = net.Listen("tcp", "10.0.0.1:80")
		return err
	}))
	server := &http.Server{Handler: api}
	go server.Serve(listener)
	t.Cleanup(func() { server.Close() })
}

// environment makes a node use the simulated cloud, and none of the settings of the user who runs the test.
func (c *cloud) environment(node int) []string {
	return []string{
		"AWS_ENDPOINT_URL_EC2=http://10.0.0.1", "AWS_PROFILE=default", "NO_PROXY=*",
		"AWS_EC2_METADATA_SERVICE_ENDPOINT=http://10.0.0.1", "AWS_EC2_METADATA_DISABLED=false",
		"AWS_ACCESS_KEY_ID=", "AWS_CONFIG_FILE=/dev/null", "AWS_SHARED_CREDENTIALS_FILE=" + filepath.Join(c.home, fmt.Sprint(node)),
	}
}

// setKey writes a node's credentials. The cloud accepts only the key "valid".
func (c *cloud) setKey(node int, key string) {
	text := "[default]\naws_secret_access_key = test\naws_access_key_id = " + key + "\n"
	succeeds(c.net.t, os.WriteFile(filepath.Join(c.home, fmt.Sprint(node)), []byte(text), 0o600))
}

// forward sends a request to moto.
func (c *cloud) forward(form string) (status int, body []byte) {
	res, err := c.moto.Do(&http.Request{
		Method: http.MethodPost, URL: &url.URL{Scheme: "http", Host: "127.0.0.1:5000"},
		Body: io.NopCloser(strings.NewReader(form)), ContentLength: int64(len(form)),
		Header: http.Header{
			"Content-Type":  {"application/x-www-form-urlencoded"},
			"Authorization": {"AWS4-HMAC-SHA256 Credential=valid/20260101/us-east-1/ec2/aws4_request"},
		},
	})
	if err == nil {
		defer res.Body.Close()
		body, err = io.ReadAll(res.Body)
	}
	if err != nil {
		return http.StatusBadGateway, []byte(err.Error())
	}
	return res.StatusCode, body
}

// create performs an action and returns one field of the response.
func (c *cloud) create(field, action string) string {
	_, body := c.forward("Version=2016-11-15&Action=" + action)
	found := regexp.MustCompile("<" + field + ">([^<]+)").FindSubmatch(body)
	if found == nil {
		c.net.t.Fatalf("%s: %s", action, body)
	}
	return string(found[1])
}

// serveMetadata acts as the instance metadata service.
func (c *cloud) serveMetadata(w http.ResponseWriter, r *http.Request) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if private, ok := c.metadata[r.URL.Path]; ok {
		io.WriteString(w, private)
	} else {
		http.NotFound(w, r)
	}
}

func (c *cloud) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if strings.HasPrefix(r.URL.Path, "/latest/") {
		c.serveMetadata(w, r)
		return
	}
	if c.down.Load() {
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	}
	if !strings.Contains(r.Header.Get("Authorization"), "Credential=valid/") {
		http.Error(w, "<Response><Errors><Error><Code>RequestExpired</Code></Error></Errors></Response>", http.StatusBadRequest)
		return
	}
	moves := r.FormValue("Action") == "AssociateAddress" && r.FormValue("DryRun") == ""
	if moves {
		select { // the move completes even if the node has given up
		case <-time.After(cloudDelay):
		case <-c.net.t.Context().Done():
			return
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	form := r.Form.Encode()
	res, known := c.answers[form]
	if !known {
		res.status, res.body = c.forward(form)
		c.answers[form] = res
	}
	body := res.body
	if moves && res.status == http.StatusOK {
		clear(c.answers)
		c.private[r.FormValue("AllocationId")] = r.FormValue("PrivateIpAddress")
		c.route()
		c.cutovers.add()
	}
	if r.FormValue("Action") == "DescribeAddresses" {
		body = regexp.MustCompile(`<privateIpAddress(/>|>[^<]*</privateIpAddress>)`).ReplaceAll(body, nil)
		for id, ip := range c.private {
			end := id + "</allocationId>"
			body = bytes.Replace(body, []byte(end), []byte(end+"<privateIpAddress>"+ip+"</privateIpAddress>"), 1)
		}
	}
	w.WriteHeader(res.status)
	strings.NewReplacer(c.macs...).WriteString(w, string(body))
}

// route makes the router translate the Elastic IPs that moto reports as associated, and drop the nodes' other packets.
func (c *cloud) route() {
	var state struct {
		Items []struct {
			Public     string `xml:"publicIp"`
			Allocation string `xml:"allocationId"`
			Interface  string `xml:"networkInterfaceId"`
		} `xml:"addressesSet>item"`
	}
	if _, body := c.forward("Action=DescribeAddresses"); xml.Unmarshal(body, &state) != nil {
		c.net.t.Errorf("moto: %s", body)
	}
	var in, out string
	c.metadata = map[string]string{}
	for _, a := range state.Items {
		if a.Interface != "" {
			private := c.private[a.Allocation] // its last digit but one is the node's index
			c.metadata[fmt.Sprintf("/latest/meta-data/network/interfaces/macs/02:00:00:00:00:1%c/ipv4-associations/%s", private[len(private)-2], a.Public)] = private
			in += fmt.Sprintf("ip daddr %s ip daddr set %s\n", a.Public, c.private[a.Allocation])
			out += fmt.Sprintf("ip saddr %s ip saddr set %s accept\n", c.private[a.Allocation], a.Public)
		}
	}
	c.router.nft("flush ruleset\ntable ip gateway {\nchain in { type filter hook prerouting priority raw;\n" + in +
		"}\nchain out { type filter hook forward priority 0;\n" + out + "iifname eth0 drop\n}\n}\n")
}
