package archive

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dejaq/fasti/meta/schema"
	protocol "github.com/dejaq/fasti/server/service/backup"
	"github.com/dejaq/fasti/server/service/backup/place"
)

const (
	formatName    = "fasti-backup"
	formatVersion = 1

	dataFolder      = "data"
	completeFolder  = "backups"
	partialFolder   = "partial"
	claimFolder     = "claims"
	condemnedFolder = "condemned"
	dataSuffix      = ".zst"
	manifestSuffix  = ".manifest"

	// maxManifestBytes is enough for about a million files.
	maxManifestBytes = 256 << 20
)

// Manifest describes one backup.
type Manifest struct {
	ID string `json:"id"`
	// Complete is false in the progress record of a backup that has not finished.
	Complete bool      `json:"complete"`
	Cluster  string    `json:"cluster"`
	Time     time.Time `json:"time"`
	// Added is the size of the files that the place did not have before this backup.
	Added   int64   `json:"added"`
	Catalog []File  `json:"catalog"`
	Tables  []Table `json:"tables"`
}

// Table lists the rows of a table.
type Table struct {
	protocol.TableName
	Signature string  `json:"signature"`
	Chunks    []Chunk `json:"chunks"`
	// RowsSkipped says that the user has asked to leave out the rows.
	RowsSkipped bool `json:"rows_skipped,omitzero"`
}

// Chunk has the rows of a range of slices.
type Chunk struct {
	protocol.Range
	// Fingerprint is "" for a chunk that a later backup cannot take over.
	Fingerprint string `json:"fingerprint,omitzero"`
	Rows        int64  `json:"rows"`
	Files       []File `json:"files"`
}

// File refers to a file in the folder data.
type File struct {
	SHA256 string `json:"sha256"`
	Size   int64  `json:"size"`
}

func (f File) baseName() string { return f.SHA256 + dataSuffix }
func (f File) name() string     { return dataFolder + "/" + f.baseName() }

// Rows returns the number of the table's rows.
func (t *Table) Rows() (rows int64) {
	for _, c := range t.Chunks {
		rows += c.Rows
	}
	return rows
}

func (t *Table) files() (files []File) {
	for _, c := range t.Chunks {
		files = append(files, c.Files...)
	}
	return files
}

// String returns the table's name for messages.
func (t *Table) String() string { return strconv.Quote(t.Schema + "." + t.Name) }

// Rows returns the number of rows in all tables.
func (m *Manifest) Rows() (rows int64) {
	for i := range m.Tables {
		rows += m.Tables[i].Rows()
	}
	return rows
}

// Size returns the size of all files that the backup needs.
func (m *Manifest) Size() int64 { return totalSize(m.files()) }

func (m *Manifest) files() []File {
	files := slices.Clone(m.Catalog)
	for i := range m.Tables {
		files = append(files, m.Tables[i].files()...)
	}
	return files
}

// skipped returns the tables whose rows the backup lacks.
func (m *Manifest) skipped() (ids []schema.TableID) {
	for _, t := range m.Tables {
		if t.RowsSkipped {
			ids = append(ids, t.ID)
		}
	}
	return ids
}

// idTimeLayout is the form of the time with which an ID begins.
const idTimeLayout = "20060102T150405.000Z"

func newID(at time.Time) string {
	var suffix [3]byte
	_, _ = rand.Read(suffix[:]) // it never fails
	return fmt.Sprintf("%s-%x", at.UTC().Format(idTimeLayout), suffix)
}

func checksum(data []byte) string {
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:])
}

func (m *Manifest) encode() ([]byte, error) {
	body, err := json.Marshal(m)
	if len(body) > maxManifestBytes-100 {
		return nil, fmt.Errorf("the manifest exceeds %d bytes", maxManifestBytes)
	}
	return fmt.Appendf(nil, "%s %d %s\n%s", formatName, formatVersion, checksum(body), body), err
}

var (
	validID       = regexp.MustCompile(`^\d{8}T\d{6}\.\d{3}Z-[0-9a-f]{6}$`)
	validCluster  = regexp.MustCompile(`^[0-9a-f-]+$`)
	validChecksum = regexp.MustCompile(`^[0-9a-f]{64}$`)
)

// decodeManifest checks everything that is later used as a file name or a size.
func decodeManifest(data []byte) (*Manifest, error) {
	line, body, _ := bytes.Cut(data, []byte("\n"))
	header := strings.Split(string(line[:min(len(line), 200)]), " ")
	if len(header) < 2 || header[0] != formatName {
		return nil, errors.New("it is not a manifest")
	}
	if version, err := strconv.Atoi(header[1]); err == nil && version > formatVersion {
		return nil, fmt.Errorf("it has format version %d, which needs a later release of Fasti", version)
	}
	if !slices.Equal(header[1:], []string{strconv.Itoa(formatVersion), checksum(body)}) {
		return nil, errors.New("its checksum is wrong")
	}
	m := &Manifest{}
	if err := json.Unmarshal(body, m); err != nil {
		return nil, err
	}
	if !validID.MatchString(m.ID) || !validCluster.MatchString(m.Cluster) || m.Complete && len(m.Catalog) == 0 {
		return nil, errors.New("it lacks an ID, a cluster or a catalog")
	}
	for _, f := range m.files() {
		if !validChecksum.MatchString(f.SHA256) || f.Size <= 0 || f.Size > maxFileBytes {
			return nil, fmt.Errorf("it lists the invalid file %.80q", f.SHA256)
		}
	}
	return m, nil
}

func manifestName(folder, id string) string { return folder + "/" + id + manifestSuffix }

func writeManifest(ctx context.Context, p place.Place, folder string, m *Manifest) error {
	data, err := m.encode()
	if err != nil {
		return err
	}
	return p.Put(ctx, manifestName(folder, m.ID), data)
}

// errBadManifest begins the error for a manifest that exists, but is not valid or cannot be fetched.
var errBadManifest = errors.New("cannot use")

// readListed reads a file that a listing has shown. It returns fs.ErrNotExist only if a new listing confirms that
// the file is gone, because a proxy can answer 404 for a file that exists.
func readListed(ctx context.Context, p place.Place, folder, name string) ([]byte, error) {
	path := folder + "/" + name
	data, err := p.Get(ctx, path, maxManifestBytes)
	if !errors.Is(err, fs.ErrNotExist) {
		return data, err
	}
	files, listErr := p.List(ctx, folder)
	if listErr != nil {
		// This error may say "not found" too, so only its text is kept.
		return nil, fmt.Errorf("cannot tell whether %s still exists: %s", path, listErr.Error())
	}
	if _, isListed := files[name]; !isListed {
		return nil, err
	}
	// A running backup may have written its record of progress again.
	if data, err = p.Get(ctx, path, maxManifestBytes); errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w %s: the place lists it, but does not find it for reading; check any proxy in between", errBadManifest, path)
	}
	return data, err
}

func readManifest(ctx context.Context, p place.Place, folder, id string) (*Manifest, error) {
	data, err := readListed(ctx, p, folder, id+manifestSuffix)
	if err != nil {
		return nil, err
	}
	m, err := decodeManifest(data)
	if err == nil && (m.ID != id || m.Complete != (folder == completeFolder)) {
		err = errors.New("it has been renamed or moved")
	}
	if err != nil {
		return nil, fmt.Errorf("%w %s: %w", errBadManifest, manifestName(folder, id), err)
	}
	return m, nil
}

// listIDs returns the IDs of the manifests in a folder, oldest first.
func listIDs(ctx context.Context, p place.Place, folder string) (ids []string, err error) {
	names, err := p.List(ctx, folder)
	for name := range names {
		if id, ok := strings.CutSuffix(name, manifestSuffix); ok && validID.MatchString(id) {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids, err
}

// List calls f for each backup in a place: first the complete ones, oldest first, and then the
// unfinished ones. For a manifest that cannot be read, f gets an error instead.
func List(ctx context.Context, p place.Place, f func(id string, m *Manifest, err error)) error {
	listed := map[string]bool{}
	for _, folder := range []string{completeFolder, partialFolder} {
		ids, err := listIDs(ctx, p, folder)
		if err != nil {
			return err
		}
		for _, id := range ids {
			if !listed[id] {
				// A prune may have removed the manifest since the listing.
				if m, err := readManifest(ctx, p, folder, id); !errors.Is(err, fs.ErrNotExist) {
					f(id, m, err)
				}
			}
			listed[id] = true
		}
	}
	return ctx.Err()
}
