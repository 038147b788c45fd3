package directory_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/directory"
	"github.com/dejaq/fasti/meta/schema"
)

func sliceAt(n int) schema.ShardID { return schema.ShardID{Table: table, Start: int64(1 + n)} }

// consume admits a slice as a consumer's commit does, and writes its only row.
func (m *model) consume(id schema.ShardID, value string) {
	_, err := m.journal.AdmitConsumed(id, 100)
	require.NoError(m.t, err)
	require.NotNil(m.t, m.journal.Shard(id))
	m.now += millisecond
	m.write(id, false, 0, value, m.now)
	require.NoError(m.t, m.journal.Flush())
}

// Emptied slices leave with their pages, but a quiet queue keeps its few.
func TestDrainedSlicesLeave(t *testing.T) {
	m := newModel(t, all)
	for n := range 100 {
		m.consume(sliceAt(n), "message")
		m.consume(sliceAt(n), "")
		_, err := m.journal.Trim(sliceAt(n), m.now, 0)
		require.NoError(t, err)
	}
	left, _ := m.dir.Usage()
	require.Equal(t, directory.KeptSlices, left)
	require.Equal(t, 2*left, m.count(keys.KindPage))
	require.Zero(t, m.count(keys.KindRow))
}

// Slices that keep some rows make room for newer ones, and store those rows.
func TestIdleSlicesMakeRoom(t *testing.T) {
	const slices = 600
	m := newModel(t, all)
	for n := range slices {
		m.consume(sliceAt(n), "message")
	}
	left, _ := m.dir.Usage()
	require.Less(t, left, slices)
	require.Nil(t, m.journal.Shard(sliceAt(slices-left-1)))
	require.NotNil(t, m.journal.Shard(sliceAt(slices-left)))
	require.Equal(t, slices-left, m.count(keys.KindRow))

	// One commit needs two slices, and the second must not take the place of the first.
	m.now = 1 // the model reports that as the last commit of both
	for n := slices; n < slices+2; n++ {
		_, err := m.journal.AdmitConsumed(sliceAt(n), 100)
		require.NoError(t, err)
	}
	require.NotNil(t, m.journal.Shard(sliceAt(slices)))
}

// A commit that changes a small part of a slice is no sign of a consumer.
func TestLargeSliceIsNotConsumed(t *testing.T) {
	m := newModel(t, all)
	m.size.Rows = 100_000
	_, err := m.journal.AdmitConsumed(sliceAt(0), 1000)
	require.NoError(t, err)
	require.Nil(t, m.journal.Shard(sliceAt(0)))
}

// The applier does not read all of a slice that has few rows among many deleted ones.
func TestPromptLoadIsShort(t *testing.T) {
	m := newModel(t, all)
	for n := range 20_000 {
		m.write(sliceAt(0), false, n, "", m.now)
	}
	m.consume(sliceAt(0), "message")
	hasWorked, err := m.journal.Shard(sliceAt(0)).Step()
	require.NoError(t, err)
	require.True(t, hasWorked)
}

// A tiny slice is loaded although a large shard has filled the directory.
func TestTinySliceIsLoaded(t *testing.T) {
	m := newModel(t, 256<<10)
	m.admit(shards[0])
	for n := 0; ; n += 10 {
		if _, size := m.dir.Usage(); size > m.dir.Limit()/5*4 {
			break
		}
		m.commit(n, n+10, strings.Repeat("v", 200))
	}
	m.write(sliceAt(0), false, 1, "stored", m.now)
	m.consume(sliceAt(0), "message")
	reader := m.dir.NewReader(nil)
	answer, err := reader.Get(append(keys.AppendRowPrefix(nil, group, sliceAt(0)), "00001"...), &directory.Query{At: m.now, Since: m.now})
	require.NoError(t, err)
	require.Nil(t, answer.Stored)
	require.NoError(t, reader.Close())
}
