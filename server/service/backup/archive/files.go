package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"sync"

	"github.com/klauspost/compress/zstd"
	"golang.org/x/sync/errgroup"

	"github.com/dejaq/fasti/server/service/backup/place"
)

const (
	// maxContentBytes is the format's limit for the content of a file, and maxFileBytes that for the
	// file itself, which is slightly larger if the content cannot be compressed.
	maxContentBytes = 8 << 20
	maxFileBytes    = maxContentBytes + 64<<10
	// contentBytes is how much content this release puts into a file.
	contentBytes = 2 << 20
	// transfers is how many files are written or read concurrently.
	transfers = 4
	// padding is an empty skippable frame of zstd. It changes the name of a file, but not its content.
	padding = "\x50\x2a\x4d\x18\x00\x00\x00\x00"
)

// Progress starts a phase of the given size in bytes, and returns the function that advances it.
type Progress func(label string, total int64) (advance func(bytes int64))

// uploader compresses and stores files in the background.
type uploader struct {
	place   place.Place
	encoder *zstd.Encoder
	// rewrite stores a file even if the place has it, which repairs a damaged one.
	rewrite bool
	// buffers holds one buffer for each transfer and each writer, and so bounds the memory. Each further
	// writer adds a transfer.
	buffers chan []byte
	// condemned has the names that a prune may delete, even after they have been written again.
	condemned map[string]bool
	// archived counts the files of the place that cannot be read directly.
	archived int

	mu    sync.Mutex
	sizes map[string]int64 // of the files in the place that are neither condemned nor archived
	added int64
}

func newUploader(ctx context.Context, p place.Place, rewrite bool, writers int) (u *uploader, err error) {
	u = &uploader{place: p, rewrite: rewrite, buffers: make(chan []byte, transfers+2*writers-1)}
	for range cap(u.buffers) {
		u.buffers <- nil
	}
	if err := u.survey(ctx); err != nil {
		return nil, err
	}
	u.encoder, err = zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(max(transfers, writers)), zstd.WithWindowSize(1<<20))
	return u, err
}

// has reports whether the place has all files with their right sizes.
func (u *uploader) has(files ...File) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, f := range files {
		if u.sizes[f.baseName()] != f.Size {
			return false
		}
	}
	return true
}

func (u *uploader) store(ctx context.Context, content []byte) (File, error) {
	data := u.encoder.EncodeAll(content, make([]byte, 0, len(content)/3))
	f := File{checksum(data), int64(len(data))}
	for u.condemned[f.baseName()] {
		data = append(data, padding...)
		f = File{checksum(data), int64(len(data))}
	}
	if !u.rewrite && u.has(f) {
		return f, nil
	}
	if err := u.place.Put(ctx, f.name(), data); err != nil {
		return f, err
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.sizes[f.baseName()] != f.Size {
		u.sizes[f.baseName()], u.added = f.Size, u.added+f.Size
	}
	return f, nil
}

// upload is a stream of content that is cut into files.
type upload struct {
	*uploader
	ctx     context.Context
	group   *errgroup.Group
	onFile  func(contentBytes int64)
	buffer  []byte
	holding bool // the buffer has been taken from uploader.buffers
	files   []*File
}

// begin starts an upload. The caller must call flush and then wait, even after an error.
func (u *uploader) begin(ctx context.Context, onFile func(contentBytes int64)) *upload {
	group, ctx := errgroup.WithContext(ctx)
	return &upload{uploader: u, ctx: ctx, group: group, onFile: onFile}
}

// Write implements io.Writer.
func (w *upload) Write(data []byte) (int, error) {
	for rest := data; len(rest) > 0; {
		if !w.holding {
			if w.ctx.Err() != nil {
				return 0, context.Cause(w.ctx)
			}
			w.buffer, w.holding = <-w.buffers, true
		}
		n := min(len(rest), contentBytes-len(w.buffer))
		if w.buffer, rest = append(w.buffer, rest[:n]...), rest[n:]; len(w.buffer) == contentBytes {
			w.flush()
		}
	}
	return len(data), nil
}

// flush ends the current file.
func (w *upload) flush() {
	if !w.holding {
		return
	}
	content, file := w.buffer, &File{}
	w.buffer, w.holding, w.files = nil, false, append(w.files, file)
	w.onFile(int64(len(content)))
	w.group.Go(func() (err error) {
		*file, err = w.store(w.ctx, content)
		w.buffers <- content[:0]
		return err
	})
}

// wait returns the files once they are stored.
func (w *upload) wait() (files []File, err error) {
	err = w.group.Wait()
	for _, f := range w.files {
		files = append(files, *f)
	}
	return files, err
}

// downloader reads and checks files.
type downloader struct {
	place   place.Place
	decoder *zstd.Decoder
}

func newDownloader(p place.Place) (*downloader, error) {
	decoder, err := zstd.NewReader(nil, zstd.WithDecoderMaxMemory(maxContentBytes), zstd.WithDecoderConcurrency(transfers))
	return &downloader{p, decoder}, err
}

func (d *downloader) close() { d.decoder.Close() }

// fetch returns a file whose checksum is right.
func (d *downloader) fetch(ctx context.Context, f File) ([]byte, error) {
	data, err := d.place.Get(ctx, f.name(), maxFileBytes)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, fmt.Errorf("the backup is damaged: %s is missing", f.name())
	case err != nil:
		return nil, err
	case checksum(data) != f.SHA256:
		return nil, fmt.Errorf("the backup is damaged: the checksum of %s is wrong", f.name())
	}
	return data, nil
}

// check verifies the checksums of files.
func (d *downloader) check(ctx context.Context, files []File, advance func(int64)) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(transfers)
	for _, f := range files {
		group.Go(func() error {
			_, err := d.fetch(ctx, f)
			advance(f.Size)
			return err
		})
	}
	return group.Wait()
}

// copy writes the content of files to w in order. It reads ahead, because a request to S3 takes
// longer than loading a file.
func (d *downloader) copy(ctx context.Context, w io.Writer, files []File, advance func(int64)) error {
	type result struct {
		data []byte
		err  error
	}
	var readers sync.WaitGroup
	defer readers.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var ahead []chan result
	var content []byte
	for i, f := range files {
		for len(ahead) < transfers && i+len(ahead) < len(files) {
			next, done := files[i+len(ahead)], make(chan result, 1)
			ahead = append(ahead, done)
			readers.Go(func() {
				data, err := d.fetch(ctx, next)
				done <- result{data, err}
			})
		}
		r := <-ahead[0]
		if ahead = ahead[1:]; r.err != nil {
			return r.err
		}
		var err error
		if content, err = d.decoder.DecodeAll(r.data, content[:0]); err != nil {
			return fmt.Errorf("the backup is damaged: %s: %w", f.name(), err)
		}
		if _, err := w.Write(content); err != nil {
			return err
		}
		advance(f.Size)
	}
	return nil
}

func totalSize(files []File) (size int64) {
	for _, f := range files {
		size += f.Size
	}
	return size
}
