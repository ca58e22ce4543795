package core

import (
	"slices"
	"strings"

	"tandem/cluster/wire"
)

// HiddenPath replaces the part of a URL that can hold a secret.
const HiddenPath = "/(hidden)"

// HideURL reduces an HTTP or WebSocket URL to its scheme and host, because chat services and other APIs put their keys into
// the path or the query. It returns any other text, and a URL that has no further parts, unchanged.
func HideURL(url string) string {
	scheme, host := SchemeAndHost(url)
	server := scheme + "://" + host[strings.LastIndexByte(host, '@')+1:]
	if !slices.Contains([]string{"http", "https", "ws", "wss"}, scheme) || strings.TrimSuffix(url, "/") == server {
		return url
	}
	return wire.Clip(server, MaxMemo-len(HiddenPath)) + HiddenPath // the result must fit into every setting that holds a URL
}

// URLRecord is a record with URLs that can hold a secret.
type URLRecord interface {
	// HideURLs applies [HideURL] to these URLs.
	HideURLs()
}

// HideURLs hides the secrets in the URLs of a record, if it is a [URLRecord]. Pass only a copy of a stored record.
func HideURLs(r Record) {
	if withURLs, ok := r.(URLRecord); ok {
		withURLs.HideURLs()
	}
}
