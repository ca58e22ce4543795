package node

import (
	"context"
	"fmt"
	"net"
	"os"
	"strings"
	"time"

	"tandem/node/api/panel"
)

// panelPort opens the port for VOS3000 panels, if one is configured.
func (o *opening) panelPort(opts *Options) (err error) {
	file := o.file.Panel
	if file.Listen == "" {
		return nil
	}
	opts.Panel = panel.Config{Currency: file.Currency, Token: func() (string, error) {
		text, err := os.ReadFile(file.TokenFile)
		return strings.TrimSpace(string(text)), err
	}}
	if opts.Panel.Allow, err = file.Networks(); err != nil {
		return fmt.Errorf("panel.allow: %w", err)
	}
	if opts.Panel.Zone, err = time.LoadLocation(file.TimeZone); err != nil {
		return fmt.Errorf("panel.time_zone: %w", err)
	}
	if opts.PanelPort, err = net.Listen("tcp", file.Listen); err != nil {
		return fmt.Errorf("panel.listen: %w", err)
	}
	o.opened = append(o.opened, opts.PanelPort.Close)
	return nil
}

// openPanel creates the handler for VOS3000 panels, which needs the API's handler.
func (n *Node) openPanel() {
	if n.opts.PanelPort == nil {
		return
	}
	cfg := n.opts.Panel
	cfg.API, cfg.Logger = n.handler, n.log
	cfg.Admitted = func(request context.Context) { n.web.Authenticated(request, "") }
	n.panel = panel.New(cfg)
}
