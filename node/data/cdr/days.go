package cdr

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	bolt "go.etcd.io/bbolt"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
)

// The buckets of a day file. An index key consists of the indexed text, a NUL byte and the sequence number, and its
// value is empty. Sequence numbers are big-endian, so that cursors visit them in numeric order.
var (
	bucketCDR      = []byte("cdr")
	bucketAccount  = []byte("cdr.account")
	bucketNumber   = []byte("cdr.number")
	bucketGateway  = []byte("cdr.gateway")
	bucketTransfer = []byte("transfer")
	bucketLedger   = []byte("transfer.account")
)

func dayBuckets() [][]byte {
	return [][]byte{bucketCDR, bucketAccount, bucketNumber, bucketGateway, bucketTransfer, bucketLedger}
}

// lockWait is how long opening a day file waits for another process's lock.
const lockWait = 2 * time.Second

// maxOpenDays is the maximum number of open day files. Writes use the newest file, and queries also read older files.
const maxOpenDays = 8

// initialMap is the address space initially reserved for each day file. It is large because growing the memory map
// blocks readers and makes the writer copy the data of its open transaction.
const initialMap = 256 << 20

// days manages the CDR database files. There is one file per day.
type days struct {
	dir string

	mu        sync.Mutex // guards the fields below; never held during a file write
	names     []string   // oldest first
	open      map[string]*bolt.DB
	order     []string // names of the open files, least recently used first
	cdrs      spans
	transfers spans
	rows      map[string]Span // range of CDR sequence numbers in each day
	moves     map[string]Span // range of transfer sequence numbers in each day
	horizon   Horizon

	writing sync.Mutex // allows one writer at a time: the Run loop or Fill
}

func openDays(dir string) (*days, error) {
	names, err := dayFiles(dir)
	if err != nil {
		return nil, err
	}
	d := &days{dir: dir, names: names, open: map[string]*bolt.DB{}, rows: map[string]Span{}, moves: map[string]Span{}}
	for _, day := range names {
		if err := d.scan(day); err != nil {
			return nil, errors.Join(fmt.Errorf("cdr day %s: %w", day, err), d.close())
		}
	}
	return d, nil
}

// scan reads a day file and records which sequence numbers it holds.
func (d *days) scan(day string) error {
	db, err := d.db(day)
	if err != nil {
		return err
	}
	return db.View(func(tx *bolt.Tx) error {
		d.mu.Lock()
		defer d.mu.Unlock()
		for _, r := range keySpans(tx.Bucket(bucketCDR)) {
			d.cdrs.add(r)
			note(d.rows, day, r)
		}
		for _, r := range keySpans(tx.Bucket(bucketTransfer)) {
			d.transfers.add(r)
			note(d.moves, day, r)
		}
		return nil
	})
}

// note records that a day file holds the sequence numbers in r, by extending the day's known range to include r.
func note(known map[string]Span, day string, r Span) {
	if have, ok := known[day]; ok {
		r.First, r.Last = min(r.First, have.First), max(r.Last, have.Last)
	}
	known[day] = r
}

// keySpans returns the ranges of sequence numbers in a bucket. Nearly every bucket has no gaps, which keySpans detects
// from the first key, the last key and the key count without iterating over the keys.
func keySpans(b *bolt.Bucket) spans {
	c := b.Cursor()
	k, _ := c.First()
	if k == nil {
		return nil
	}
	first := binary.BigEndian.Uint64(k)
	k, _ = c.Last()
	last := binary.BigEndian.Uint64(k)
	if uint64(b.Stats().KeyN) == last-first+1 {
		return spans{{first, last}}
	}
	var out spans
	for k, _ = c.First(); k != nil; k, _ = c.Next() {
		n := binary.BigEndian.Uint64(k)
		out.add(Span{n, n})
	}
	return out
}

// db returns a day's file, opening or creating it if necessary.
func (d *days) db(day string) (*bolt.DB, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.get(day)
}

// errDeleted means that the CDR file of a day was deleted between being listed and being opened.
var errDeleted = errors.New("day deleted")

// listed returns the database file of a day for reading. It never creates the file, and returns errDeleted if the file
// does not exist.
func (d *days) listed(day string) (*bolt.DB, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !slices.Contains(d.names, day) {
		return nil, errDeleted
	}
	return d.get(day)
}

// get returns the database of a day, opening or creating its file if necessary. The caller must hold d.mu.
func (d *days) get(day string) (*bolt.DB, error) {
	if db := d.open[day]; db != nil {
		d.use(day)
		return db, nil
	}
	db, err := openFile(dayPath(d.dir, day), initialMap, dayBuckets()...)
	if err != nil {
		return nil, fmt.Errorf("open cdr day %s: %w", day, err)
	}
	d.addName(day)
	d.open[day] = db
	d.use(day)
	return db, d.evict()
}

// openFile opens a bbolt file with the given initial size of its memory map. It creates the file and its buckets if
// necessary.
func openFile(path string, mapSize int, buckets ...[]byte) (*bolt.DB, error) {
	if err := removeTorn(path); err != nil {
		return nil, err
	}
	db, err := bolt.Open(path, 0o640, &bolt.Options{
		Timeout: lockWait, NoFreelistSync: true, FreelistType: bolt.FreelistMapType, InitialMmapSize: mapSize,
	})
	if err != nil {
		return nil, err
	}
	if err := prepare(db, buckets); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return db, nil
}

// emptySize is the minimum size of an empty bbolt file: four pages of at least 4 KiB.
const emptySize = 4 * 4096

// sectorSize is the size of a disk sector in bytes. A file that was cut short by a full disk has a size that is a
// multiple of sectorSize. A short file of any other size has a different kind of damage.
const sectorSize = 512

// removeTorn removes a day file whose creation was cut short by a full disk. Such a file holds no rows, and bbolt would
// read beyond its end, which kills the process with SIGBUS.
func removeTorn(path string) error {
	if info, err := os.Stat(path); err == nil && info.Size() < emptySize && info.Size()%sectorSize == 0 {
		return os.Remove(path)
	}
	return nil // any other problem is reported when the file is opened
}

// prepare creates the buckets of a new file.
func prepare(db *bolt.DB, buckets [][]byte) error {
	ready := false
	err := db.View(func(tx *bolt.Tx) error {
		ready = tx.Bucket(buckets[0]) != nil
		return nil
	})
	if err != nil || ready {
		return err
	}
	return db.Update(func(tx *bolt.Tx) error {
		for _, b := range buckets {
			if _, err := tx.CreateBucketIfNotExists(b); err != nil {
				return err
			}
		}
		return nil
	})
}

func (d *days) addName(day string) {
	for i, n := range d.names {
		if n == day {
			return
		}
		if n > day {
			d.names = append(d.names[:i:i], append([]string{day}, d.names[i:]...)...)
			return
		}
	}
	d.names = append(d.names, day)
}

// use marks day as the most recently used.
func (d *days) use(day string) {
	for i, n := range d.order {
		if n == day {
			d.order = append(d.order[:i], d.order[i+1:]...)
			break
		}
	}
	d.order = append(d.order, day)
}

// evict closes the least recently used file if more than maxOpenDays are open. Closing waits for the file's open
// transactions, which are short.
func (d *days) evict() error {
	if len(d.order) <= maxOpenDays {
		return nil
	}
	day := d.order[0]
	d.order = d.order[1:]
	db := d.open[day]
	delete(d.open, day)
	return db.Close()
}

// write stores the rows of a batch, with one database transaction for each day. It skips rows that are already stored
// or have expired.
func (d *days) write(b *batch) error {
	d.writing.Lock()
	defer d.writing.Unlock()
	byDay := map[string]*part{}
	of := func(t core.Time) *part {
		day := dayOf(t)
		if byDay[day] == nil {
			byDay[day] = &part{}
		}
		return byDay[day]
	}
	d.mu.Lock()
	for i := range b.cdrs {
		if r := &b.cdrs[i]; r.Seq >= d.horizon.CDR && !d.cdrs.has(r.Seq) {
			p := of(r.Filed())
			p.cdrs = append(p.cdrs, r)
		}
	}
	for i := range b.transfers {
		if r := &b.transfers[i]; r.Seq >= d.horizon.Transfer && !d.transfers.has(r.Seq) {
			p := of(r.At)
			p.transfers = append(p.transfers, r)
		}
	}
	d.mu.Unlock()
	for day, p := range byDay {
		if err := d.writeDay(day, p); err != nil {
			return fmt.Errorf("write cdr day %s: %w", day, err)
		}
	}
	return nil
}

// part holds the rows of a batch that belong to one day.
type part struct {
	cdrs      []*calls.CDR
	transfers []*ledger.Transfer
}

func (d *days) writeDay(day string, p *part) error {
	db, err := d.db(day)
	if err != nil {
		return err
	}
	err = db.Update(func(tx *bolt.Tx) error {
		keys := indexKeys{}
		cdrs, transfers := tx.Bucket(bucketCDR), tx.Bucket(bucketTransfer)
		cdrs.FillPercent, transfers.FillPercent = 0.95, 0.95 // pack pages tightly: sequence numbers only increase
		for _, r := range p.cdrs {
			if err := cdrs.Put(seqKey(r.Seq), fsm.AppendCDR(nil, r)); err != nil {
				return err
			}
			keys.cdr(r)
		}
		for _, r := range p.transfers {
			if err := transfers.Put(seqKey(r.Seq), fsm.AppendTransfer(nil, r)); err != nil {
				return err
			}
			keys.add(bucketLedger, r.Debit, r.Seq)
			keys.add(bucketLedger, r.Credit, r.Seq)
			for _, side := range [...]string{r.Debit, r.Credit} { // a customer's transfers include the grant and expiry of its call credit
				if id, gift := strings.CutPrefix(side, ledger.GiftPrefix); gift && r.Kind != ledger.TransferGiftUse {
					keys.add(bucketLedger, "client:"+id, r.Seq)
				}
			}
		}
		return keys.put(tx)
	})
	if err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, c := range p.cdrs {
		r := Span{c.Seq, c.Seq}
		d.cdrs.add(r)
		note(d.rows, day, r)
	}
	for _, t := range p.transfers {
		r := Span{t.Seq, t.Seq}
		d.transfers.add(r)
		note(d.moves, day, r)
	}
	return nil
}

// indexKeys holds the entries that a transaction adds to the text indexes, by bucket name.
type indexKeys map[string][][]byte

// add adds one entry; empty text is not indexed.
func (k indexKeys) add(bucket []byte, text string, seq uint64) {
	if text != "" {
		k[string(bucket)] = append(k[string(bucket)], indexKey(text, seq))
	}
}

func (k indexKeys) cdr(r *calls.CDR) {
	k.add(bucketAccount, r.Account, r.Seq)
	for i := range r.Agents {
		k.add(bucketAccount, r.Agents[i].Account, r.Seq)
	}
	caller, callee := r.Numbers()
	k.add(bucketNumber, caller, r.Seq)
	k.add(bucketGateway, r.Ingress, r.Seq)
	if callee != caller {
		k.add(bucketNumber, callee, r.Seq)
	}
	if r.Vendor != r.Account {
		k.add(bucketAccount, r.Vendor, r.Seq)
	}
	if r.Egress != r.Ingress {
		k.add(bucketGateway, r.Egress, r.Seq)
	}
}

// put stores the keys in sorted order. bbolt splits a page only at the end of a transaction, so inserting many keys
// into the middle of a page would take quadratic time.
func (k indexKeys) put(tx *bolt.Tx) error {
	for bucket, keys := range k {
		slices.SortFunc(keys, bytes.Compare)
		b := tx.Bucket([]byte(bucket))
		if bucket != string(bucketNumber) {
			b.FillPercent = 0.95 // the keys of an account or a gateway only increase
		}
		for _, key := range keys {
			if err := b.Put(key, nil); err != nil {
				return err
			}
		}
	}
	return nil
}

func seqKey(seq uint64) []byte { return binary.BigEndian.AppendUint64(nil, seq) }

func indexKey(text string, seq uint64) []byte {
	k := make([]byte, 0, len(text)+9)
	k = append(append(k, text...), 0)
	return binary.BigEndian.AppendUint64(k, seq)
}

// missing returns the ranges of sequence numbers for which this node lacks CDRs or transfers. A record counts as
// present if it is in a daily file, or in one of the given batches that are waiting to be written.
func (d *days) missing(lastCDR, lastTransfer uint64, waiting ...*batch) (cdrs, transfers []Span) {
	d.mu.Lock()
	haveCDRs, haveTransfers, horizon := d.cdrs, d.transfers, d.horizon
	d.mu.Unlock()
	for _, b := range waiting {
		haveCDRs.addEach(len(b.cdrs), func(i int) uint64 { return b.cdrs[i].Seq })
		haveTransfers.addEach(len(b.transfers), func(i int) uint64 { return b.transfers[i].Seq })
	}
	return haveCDRs.gaps(horizon.CDR, lastCDR), haveTransfers.gaps(horizon.Transfer, lastTransfer)
}

func (d *days) close() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	var err error
	for _, db := range d.open {
		err = errors.Join(err, db.Close())
	}
	d.open, d.order = map[string]*bolt.DB{}, nil
	return err
}
