module tandem

go 1.27.0

require (
	codeberg.org/go-pdf/fpdf v0.12.0 // statements
	github.com/andybalholm/brotli v1.4.0
	github.com/anishathalye/porcupine v1.3.1 // tests: linearizability
	github.com/aws/aws-sdk-go-v2 v1.51.6 // Elastic IPs; only its request signer
	github.com/aws/aws-sdk-go-v2/config v1.34.7 // AWS credential chain, for Elastic IPs
	github.com/aws/aws-sdk-go-v2/feature/ec2/imds v1.20.21 // the EC2 instance's metadata, for Elastic IPs
	github.com/aws/smithy-go v1.34.0 // silences the AWS SDK's log
	github.com/cenkalti/backoff/v7 v7.1.5 // pauses between retries
	github.com/chromedp/cdproto v0.162.8 // tests: downloads in Chromium
	github.com/chromedp/chromedp v0.25.0 // tests: the console in Chromium
	github.com/cilium/ebpf v0.22.0 // the RTP relay in the kernel
	github.com/coreos/go-oidc/v3 v3.22.0 // single sign-on: discovery and ID tokens
	github.com/coreos/go-systemd/v22 v22.8.0 // readiness and watchdog
	github.com/cpuguy83/go-md2man/v2 v2.0.7 // man pages
	github.com/danielgtaylor/huma/v2 v2.42.0 // HTTP API, OpenAPI 3.1
	github.com/emersion/go-sasl v0.0.0-20241020182733-b788ff22d5a6 // tests: the SMTP server's authentication
	github.com/emersion/go-smtp v0.26.1 // tests: an SMTP server
	github.com/emiago/sipgo v1.7.6 // SIP URIs; the user agent of the test callers and carriers
	github.com/evanw/esbuild v0.28.2 // bundles the console; not in the program
	github.com/gaissmai/bart v0.32.2 // CIDR look-up of sources
	github.com/go-fonts/dejavu v0.3.4 // font of invoices for Vietnamese, Arabic and Hebrew
	github.com/go-jose/go-jose/v4 v4.1.9 // tests: signs the ID tokens of an identity provider
	github.com/go-sql-driver/mysql v1.11.0 // reads VOS3000 databases
	github.com/go-text/typesetting v0.3.5 // shapes the texts of invoices
	github.com/gobwas/ws v1.6.1 // WebSocket handshake and frames
	github.com/google/go-cmp v0.7.0 // tests
	github.com/google/renameio/v2 v2.0.2 // replaces files atomically
	github.com/hashicorp/go-hclog v1.6.3 // raft's log, as slog
	github.com/hashicorp/golang-lru/v2 v2.0.7 // caches of number lookups and certificates
	github.com/hashicorp/memberlist v0.7.0 // membership
	github.com/hashicorp/raft v1.8.0 // consensus
	github.com/hetznercloud/hcloud-go/v2 v2.54.0 // floating IPs on Hetzner Cloud
	github.com/icholy/digest v1.2.0 // digest authentication
	github.com/jackc/pgx/v5 v5.14.1 // CDRs to PostgreSQL; only its pgconn
	github.com/klauspost/compress v1.21.1 // compresses log entries, backups, history, statistics and traces; reads workbooks
	github.com/miekg/dns v1.1.76 // SRV and address records of gateways
	github.com/minio/minio-go/v7 v7.4.1 // S3 storage
	github.com/nats-io/nats.go v1.56.0 // CDRs to NATS JetStream
	github.com/nyaruka/phonenumbers v1.8.1 // generates the table of number lengths, types and dialling prefixes; not in the program; a new version changes outcomes of Apply
	github.com/parquet-go/parquet-go v0.34.2 // the files of sealed history
	github.com/pelletier/go-toml/v2 v2.4.3 // configuration and objects files
	github.com/pion/dtls/v4 v4.0.5 // the DTLS handshake with browsers
	github.com/pion/logging v0.2.4 // silences the DTLS library
	github.com/pion/rtcp v1.2.21 // RTCP headers
	github.com/pion/rtp v1.10.6 // RTP packets
	github.com/pion/srtp/v3 v3.1.3 // SRTP
	github.com/pion/stun/v4 v4.0.1 // the ICE checks of browsers
	github.com/pkg/sftp v1.13.13 // delivers CDRs to SFTP servers
	github.com/prometheus/client_golang v1.25.0 // metrics
	github.com/prometheus/procfs v0.23.0 // CPU, memory and network of the host, for alarms
	github.com/shopspring/decimal v1.6.0 // tests: oracle of money
	github.com/spf13/cobra v1.10.2 // command line
	github.com/spf13/pflag v1.1.0 // command line: flag values
	github.com/stripe/stripe-go/v82 v82.5.1 // tests: an independent check of Stripe's signatures, events and requests; the major version is that of our API version
	github.com/thesyncim/gopus v0.1.2 // Opus
	github.com/vishvananda/netlink v1.3.1 // service addresses on interfaces; routes of the RTP relay in the kernel
	github.com/wneessen/go-mail v0.8.2 // sends mail
	github.com/xuri/excelize/v2 v2.11.1 // price lists in workbooks
	go.etcd.io/bbolt v1.5.1 // outbox, statistics
	go.uber.org/goleak v1.3.0 // tests
	golang.org/x/crypto v0.62.0 // argon2id; the ACME client; SSH for SFTP
	golang.org/x/image v0.49.0 // fonts of statements
	golang.org/x/net v0.65.0 // limits the connections of the ACME port
	golang.org/x/oauth2 v0.38.0 // single sign-on: the authorisation code flow
	golang.org/x/sys v0.51.0 // socket options, boot time, epoll
	golang.org/x/text v0.45.0 // character encodings of users' files, and the writing direction of texts on invoices
	golang.org/x/time v0.16.0 // request rates of the API
	layeh.com/radius v0.0.0-20231213012653-1006025d24f8 // CDRs as RADIUS accounting
	pgregory.net/rapid v1.3.0 // tests: properties
	rsc.io/qr v0.2.0 // keys for authenticator apps
)

require (
	filippo.io/edwards25519 v1.2.0 // indirect
	github.com/aws/aws-sdk-go-v2/credentials v1.22.7 // indirect
	github.com/aws/aws-sdk-go-v2/internal/configsources v1.5.24 // indirect
	github.com/aws/aws-sdk-go-v2/internal/endpoints/v2 v2.8.24 // indirect
	github.com/aws/aws-sdk-go-v2/internal/v4a v1.5.24 // indirect
	github.com/aws/aws-sdk-go-v2/service/internal/accept-encoding v1.13.35 // indirect
	github.com/aws/aws-sdk-go-v2/service/internal/presigned-url v1.14.24 // indirect
	github.com/aws/aws-sdk-go-v2/service/signin v1.16.7 // indirect
	github.com/aws/aws-sdk-go-v2/service/sso v1.41.7 // indirect
	github.com/aws/aws-sdk-go-v2/service/ssooidc v1.46.7 // indirect
	github.com/aws/aws-sdk-go-v2/service/sts v1.57.7 // indirect
	github.com/beorn7/perks v1.0.1 // indirect
	github.com/cespare/xxhash/v2 v2.3.0 // indirect
	github.com/dustin/go-humanize v1.1.0 // indirect
	github.com/fatih/color v1.19.0 // indirect
	github.com/go-json-experiment/json v1.27.2 // indirect
	github.com/gobwas/httphead v0.1.0 // indirect
	github.com/google/btree v1.1.3 // indirect
	github.com/google/uuid v1.6.0 // indirect
	github.com/hashicorp/errwrap v1.1.0 // indirect
	github.com/hashicorp/go-immutable-radix v1.3.1 // indirect
	github.com/hashicorp/go-metrics v0.7.0 // indirect
	github.com/hashicorp/go-msgpack/v2 v2.1.5 // indirect
	github.com/hashicorp/go-multierror v1.1.1 // indirect
	github.com/hashicorp/go-sockaddr v1.0.7 // indirect
	github.com/hashicorp/golang-lru v1.0.2 // indirect
	github.com/inconshreveable/mousetrap v1.1.0 // indirect
	github.com/jackc/pgpassfile v1.0.0 // indirect
	github.com/jackc/pgservicefile v0.0.0-20240606120523-5a60cdf6a761 // indirect
	github.com/klauspost/cpuid/v2 v2.4.2 // indirect
	github.com/klauspost/crc32 v1.3.0 // indirect
	github.com/kr/fs v0.1.0 // indirect
	github.com/mattn/go-colorable v0.1.17 // indirect
	github.com/mattn/go-isatty v0.0.24 // indirect
	github.com/minio/crc64nvme v1.1.1 // indirect
	github.com/minio/md5-simd v1.1.2 // indirect
	github.com/munnerz/goautoneg v0.0.0-20191010083416-a7dc8b61c822 // indirect
	github.com/nats-io/nkeys v1.0.0 // indirect
	github.com/nats-io/nuid v1.0.1 // indirect
	github.com/pandatix/go-abnf v0.5.5 // indirect
	github.com/parquet-go/bitpack v1.1.1 // indirect
	github.com/parquet-go/jsonlite v1.5.7 // indirect
	github.com/philhofer/fwd v1.2.1 // indirect
	github.com/pierrec/lz4/v4 v4.2.1 // indirect
	github.com/pion/dtls/v3 v3.1.9 // indirect
	github.com/pion/randutil v0.1.0 // indirect
	github.com/pion/transport/v5 v5.1.7 // indirect
	github.com/prometheus/client_model v0.6.3 // indirect
	github.com/prometheus/common v0.75.0 // indirect
	github.com/richardlehane/mscfb v1.0.10 // indirect
	github.com/richardlehane/msoleps v1.0.6 // indirect
	github.com/rs/xid v1.6.0 // indirect
	github.com/russross/blackfriday/v2 v2.1.0 // indirect
	github.com/sean-/seed v0.0.0-20170313163322-e2103e2c3529 // indirect
	github.com/tiendc/go-deepcopy v1.7.2 // indirect
	github.com/tinylib/msgp v1.6.5 // indirect
	github.com/twpayne/go-geom v1.7.0 // indirect
	github.com/vishvananda/netns v0.0.5 // indirect
	github.com/wlynxg/anet v0.0.5 // indirect
	github.com/xuri/efp v0.0.3-0.20260924042702-217b81952dec // indirect
	github.com/xuri/nfp v0.0.2-0.20250530014748-2ddeb826f9a9 // indirect
	github.com/zeebo/xxh3 v1.2.1 // indirect
	go.yaml.in/yaml/v3 v3.0.6 // indirect
	golang.org/x/sync v0.25.0 // indirect
	google.golang.org/protobuf v1.36.12 // indirect
	gopkg.in/ini.v1 v1.68.0 // indirect
)
