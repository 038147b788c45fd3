package place

import (
	"context"
	"time"
)

// hangGrace is how long a canceled call may take to end by itself.
const hangGrace = time.Second

// impatient lets the calls of a directory end with their context. A system call on a lost network
// mount cannot be interrupted, and would keep a node from stopping. Each call that hangs when it is
// canceled leaves a goroutine behind, and may still take effect, like a request to S3.
type impatient struct{ Place }

func await[T any](ctx context.Context, call func() (T, error)) (none T, _ error) {
	if err := ctx.Err(); err != nil {
		return none, err
	}
	var result T
	done := make(chan error, 1)
	go func() {
		var err error
		result, err = call()
		done <- err
	}()
	select {
	case err := <-done:
		return result, err
	case <-ctx.Done():
	}
	select {
	case err := <-done:
		return result, err
	case <-time.After(hangGrace):
		return none, ctx.Err()
	}
}

func awaitChange(ctx context.Context, call func() error) error {
	_, err := await(ctx, func() (struct{}, error) { return struct{}{}, call() })
	return err
}

func (p impatient) Put(ctx context.Context, name string, data []byte) error {
	return awaitChange(ctx, func() error { return p.Place.Put(ctx, name, data) })
}

func (p impatient) Get(ctx context.Context, name string, limit int64) ([]byte, error) {
	return await(ctx, func() ([]byte, error) { return p.Place.Get(ctx, name, limit) })
}

// GetRange reads into memory of its own, because a call that hangs may still write there after it was given up.
func (p impatient) GetRange(ctx context.Context, name string, offset int64, data []byte) error {
	own := make([]byte, len(data))
	err := awaitChange(ctx, func() error { return p.Place.GetRange(ctx, name, offset, own) })
	if err == nil {
		copy(data, own)
	}
	return err
}

func (p impatient) List(ctx context.Context, folder string) (map[string]Info, error) {
	return await(ctx, func() (map[string]Info, error) { return p.Place.List(ctx, folder) })
}

func (p impatient) Delete(ctx context.Context, name string) error {
	return awaitChange(ctx, func() error { return p.Place.Delete(ctx, name) })
}

func (p impatient) Tidy(ctx context.Context, folder string, before time.Time) error {
	return awaitChange(ctx, func() error { return p.Place.Tidy(ctx, folder, before) })
}
