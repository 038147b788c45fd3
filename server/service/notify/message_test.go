package notify

import (
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func TestMessagesRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		q := request{node: 3, link: rapid.Uint64().Draw(t, "link"), epoch: rapid.Uint64().Draw(t, "epoch")}
		q.kind = kind(rapid.IntRange(0, int(kindDeclare)).Draw(t, "kind"))
		q.channels = rapid.SliceOfN(rapid.String(), 1, 3).Draw(t, "channels")
		q.notifications = rapid.SliceOfN(rapid.Make[Notification](), 1, 3).Draw(t, "notifications")
		encoded := q.encode()
		got, err := decodeRequest(encoded)
		require.NoError(t, err)
		require.Equal(t, q, got)
		_, err = decodeRequest(encoded[:rapid.IntRange(0, len(encoded)-1).Draw(t, "cut")])
		require.Error(t, err)

		events, err := decodeEvents(encodeEvents([]message{q.message, {kind: kindReset}}))
		require.NoError(t, err)
		require.Equal(t, []message{q.message, {kind: kindReset}}, events)
	})
}

// FuzzMessages checks that whatever decodes keeps its meaning when it is encoded again.
func FuzzMessages(f *testing.F) {
	m := message{channels: []string{"a"}, notifications: []Notification{{"a", "b", 1}}}
	f.Add(request{node: 1, link: 2, epoch: 3, message: m}.encode())
	f.Add(encodeEvents([]message{m}))
	f.Fuzz(func(t *testing.T, b []byte) {
		if q, err := decodeRequest(b); err == nil {
			again, err := decodeRequest(q.encode())
			require.NoError(t, err)
			require.Equal(t, q, again)
		}
		if events, err := decodeEvents(b); err == nil {
			again, err := decodeEvents(encodeEvents(events))
			require.NoError(t, err)
			require.Equal(t, events, again)
		}
	})
}
