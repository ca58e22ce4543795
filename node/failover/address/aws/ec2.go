package aws

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/xml"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"time"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	sdkconfig "github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/feature/ec2/imds"
	"github.com/aws/smithy-go/logging"

	"tandem/node/failover/address"
	"tandem/node/host/config"
	"tandem/node/host/outbound"
	"tandem/node/host/retry"
)

const (
	apiVersion = "2016-11-15"
	// maxResponse is the largest response that is read, in bytes. It is enough for several thousand Elastic IPs.
	maxResponse = 8 << 20
	// metadataTimeout is short because the service runs on the instance's own hardware, and a failed move waits for it.
	metadataTimeout = 500 * time.Millisecond
)

// ec2 is a client for three actions of the EC2 Query API. It replaces the SDK's EC2 package, which is very large.
type ec2 struct {
	cfg    config.AWS
	http   *http.Client               // used unless the AWS configuration brings a client with its own CA
	loaded atomic.Pointer[sdk.Config] // nil before the first request and after a failure
}

func newEC2(cfg config.AWS) *ec2 {
	return &ec2{cfg: cfg, http: &http.Client{Transport: outbound.Transport(outbound.Config{Proxy: true, Idle: 2})}}
}

// association is an Elastic IP and its target. Interface and Private are empty if it is not associated.
type association struct {
	Public     netip.Addr `xml:"publicIp"`
	Allocation string     `xml:"allocationId"`
	Interface  string     `xml:"networkInterfaceId"`
	Private    netip.Addr `xml:"privateIpAddress"`
}

// addresses returns the account's Elastic IPs in the region.
func (e *ec2) addresses(ctx context.Context) ([]association, error) {
	var out struct {
		Items []association `xml:"addressesSet>item"`
	}
	if err := e.call(ctx, "DescribeAddresses", url.Values{}, &out); err != nil {
		return nil, err
	}
	return out.Items, nil
}

// networkInterface returns the ID and the secondary private addresses of a network interface. The MAC address is needed
// because several VPCs can use the same private address.
func (e *ec2) networkInterface(ctx context.Context, ip netip.Addr, mac net.HardwareAddr) (id string, secondary []netip.Addr, err error) {
	var out struct {
		Items []struct {
			ID      string       `xml:"networkInterfaceId"`
			MAC     string       `xml:"macAddress"`
			Primary netip.Addr   `xml:"privateIpAddress"`
			All     []netip.Addr `xml:"privateIpAddressesSet>item>privateIpAddress"`
		} `xml:"networkInterfaceSet>item"`
	}
	filter := url.Values{"Filter.1.Name": {"private-ip-address"}, "Filter.1.Value.1": {ip.String()}}
	if err := e.call(ctx, "DescribeNetworkInterfaces", filter, &out); err != nil {
		return "", nil, err
	}
	for _, item := range out.Items {
		if !strings.EqualFold(item.MAC, mac.String()) {
			continue
		}
		for _, private := range item.All {
			if private != item.Primary {
				secondary = append(secondary, private)
			}
		}
		return item.ID, secondary, nil
	}
	return "", nil, fmt.Errorf("EC2 has no network interface with the addresses %s and %s in %s: check cluster.bind and aws.region",
		ip, mac, e.cfg.Region)
}

// associate moves an Elastic IP to its target. A dry run only tests the permission.
func (e *ec2) associate(ctx context.Context, a association, dryRun bool) error {
	params := url.Values{
		"AllocationId": {a.Allocation}, "NetworkInterfaceId": {a.Interface}, "PrivateIpAddress": {a.Private.String()},
		"AllowReassociation": {"true"},
	}
	if dryRun {
		params.Set("DryRun", "true")
	}
	return e.call(ctx, "AssociateAddress", params, &struct{}{})
}

// call performs an action and decodes the response into out. It repeats the action after a temporary failure.
func (e *ec2) call(ctx context.Context, action string, params url.Values, out any) error {
	params.Set("Action", action)
	params.Set("Version", apiVersion)
	err := retry.Within(address.DriverPatience).Do(ctx, temporary, func() error {
		res, err := e.send(ctx, params.Encode())
		if err != nil {
			return err
		}
		defer res.Body.Close()
		if err = decode(res, out); err != nil && (outbound.Busy(res.StatusCode) || outbound.Broken(err)) {
			return busy{err}
		}
		return err
	})
	if err != nil {
		e.loaded.Store(nil) // the next request reads the credentials again, so that renewing them needs no restart
		return fmt.Errorf("ec2:%s: %w", action, err)
	}
	return nil
}

// busy is a failure on the side of AWS. EC2 also reports its rate limit with such a status.
type busy struct{ error }

func temporary(err error) bool {
	_, broken := err.(*url.Error) // not if it is wrapped, because missing credentials have had the SDK's own retries
	_, overloaded := err.(busy)
	return broken || overloaded
}

// send signs and sends a request.
func (e *ec2) send(ctx context.Context, body string) (*http.Response, error) {
	loaded := e.loaded.Load()
	if loaded == nil {
		fresh, err := sdkconfig.LoadDefaultConfig(ctx, sdkconfig.WithRegion(e.cfg.Region), sdkconfig.WithLogger(logging.Nop{}))
		if err != nil {
			return nil, fmt.Errorf("read the AWS configuration: %w", err)
		}
		loaded = &fresh
		e.loaded.Store(loaded)
	}
	credentials, err := loaded.Credentials.Retrieve(ctx)
	if err != nil {
		return nil, fmt.Errorf("no AWS credentials found; attach an IAM role to the instance: %w", err)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, e.endpoint(), strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	hash := fmt.Sprintf("%x", sha256.Sum256([]byte(body)))
	if err := v4.NewSigner().SignHTTP(ctx, credentials, req, hash, "ec2", e.cfg.Region, time.Now()); err != nil {
		return nil, err
	}
	return cmp.Or[sdk.HTTPClient](loaded.HTTPClient, e.http).Do(req)
}

// endpoint returns the URL of the API. The same environment variable overrides it as in AWS's own tools.
func (e *ec2) endpoint() string {
	standard := "https://ec2." + e.cfg.Region + ".amazonaws.com"
	if strings.HasPrefix(e.cfg.Region, "cn-") {
		standard += ".cn"
	}
	return cmp.Or(os.Getenv("AWS_ENDPOINT_URL_EC2"), standard)
}

// decode reads a successful response into out, and converts any other response into an error.
func decode(res *http.Response, out any) error {
	body := xml.NewDecoder(io.LimitReader(res.Body, maxResponse))
	if res.StatusCode == http.StatusOK {
		return body.Decode(out)
	}
	var failure struct {
		Code    string `xml:"Errors>Error>Code"`
		Message string `xml:"Errors>Error>Message"`
	}
	if body.Decode(&failure) != nil || failure.Code == "" {
		return fmt.Errorf("HTTP status %d", res.StatusCode)
	}
	switch failure.Code {
	case "DryRunOperation": // the request would have succeeded
		return nil
	case "AuthFailure", "RequestExpired", "ExpiredToken", "InvalidClientTokenId":
		return fmt.Errorf("the AWS credentials are invalid or have expired (%s): renew them, and check the host's clock", failure.Code)
	case "UnauthorizedOperation":
		return fmt.Errorf("permission denied (%s): allow this action in the node's IAM policy", failure.Code)
	}
	return fmt.Errorf("%.64s: %.200q", failure.Code, failure.Message)
}

// privateAddress asks the instance metadata service to which private address of a network interface an Elastic IP is
// associated. The result is invalid if there is no such association, or if the service does not answer in time.
func privateAddress(ctx context.Context, mac net.HardwareAddr, public netip.Addr) netip.Addr {
	ctx, cancel := context.WithTimeout(ctx, metadataTimeout)
	defer cancel()
	path := fmt.Sprintf("network/interfaces/macs/%s/ipv4-associations/%s", mac, public)
	out, err := imds.New(imds.Options{Logger: logging.Nop{}}).GetMetadata(ctx, &imds.GetMetadataInput{Path: path})
	if err != nil {
		return netip.Addr{}
	}
	defer out.Content.Close()
	text, _ := io.ReadAll(io.LimitReader(out.Content, maxResponse)) // the SDK has buffered the response
	private, _ := netip.ParseAddr(strings.TrimSpace(string(text)))
	if !private.Is4() {
		return netip.Addr{}
	}
	return private
}
