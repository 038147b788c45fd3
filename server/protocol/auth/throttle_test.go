package auth

import (
	"context"
	"net/netip"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// newTestThrottle returns a Throttle whose clock moves only when the test moves it.
func newTestThrottle() (*Throttle, *time.Time) {
	throttle, now := NewThrottle(1), time.Now()
	throttle.now = func() time.Time { return now }
	return throttle, &now
}

// TestPatientClient waits for each answer. Its delays grow, and the right password works all the time.
func TestPatientClient(t *testing.T) {
	throttle, now := newTestThrottle()
	client := netip.MustParseAddr("10.0.0.1")
	fail := func() int64 {
		delay, isAdmitted := throttle.Record(client, "ann", false)
		require.True(t, isAdmitted)
		wait, isAdmitted := throttle.Record(client, "ann", true)
		require.True(t, isAdmitted && wait == 0)
		*now = now.Add(delay)
		return delay.Milliseconds()
	}
	for _, want := range []int64{0, 0, 0, 0, 0, 100, 200, 400, 800, 1600} {
		require.Equal(t, want, fail())
	}
	for range 100 {
		require.EqualValues(t, 2000, fail())
	}
	*now = now.Add(11 * time.Minute)
	require.Zero(t, fail())
}

// TestImpatientClient tries a thousand passwords a second for a minute, and counts those that are checked.
func TestImpatientClient(t *testing.T) {
	for _, roles := range []int{1, 1000} {
		throttle, now := newTestThrottle()
		checked := 0
		for i := range 60_000 {
			*now = now.Add(time.Millisecond)
			client := netip.AddrFrom16([16]byte{0x20, 0x01, 0x0d, 0xb8, 14: byte(i >> 8), 15: byte(i)})
			if _, isAdmitted := throttle.Record(client, strconv.Itoa(i%roles), false); isAdmitted {
				checked++
			}
		}
		require.InDelta(t, map[int]int{1: 44, 1000: 1000 + 29}[roles], checked, 2, "one for each role, and one every two seconds")
		same, other := netip.MustParseAddr("2001:db8::1"), netip.MustParseAddr("2001:db8:0:1::1")
		_, isAdmitted := throttle.Record(same, "0", true)
		require.False(t, isAdmitted, "the right password must get the same answer")
		require.True(t, throttle.Admits(same, "another role"))
		require.True(t, throttle.Admits(other, "0"))
		*now = now.Add(maxStep)
		require.True(t, throttle.Admits(same, "0"))
	}
}

// TestTypoBehindBusyProxy mistypes a password at an address from which twenty other roles keep failing.
func TestTypoBehindBusyProxy(t *testing.T) {
	throttle, now := newTestThrottle()
	proxy := netip.MustParseAddr("10.0.0.1")
	throttle.Record(proxy, "ann", false)
	for i := range 610 {
		*now = now.Add(100 * time.Millisecond)
		throttle.Record(proxy, strconv.Itoa(i%20), false)
		require.True(t, throttle.Admits(proxy, "bob"))
	}
	require.True(t, throttle.Admits(proxy, "ann"))
}

// TestThrottleIsBounded fails from many addresses, and waits with more clients than are allowed to.
func TestThrottleIsBounded(t *testing.T) {
	throttle, _ := newTestThrottle()
	for i := range 5 * maxAddresses {
		throttle.Record(netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)}), "ann", false)
	}
	require.LessOrEqual(t, len(throttle.addresses.recent)+len(throttle.addresses.older), 2*maxAddresses)

	ctx, cancel := context.WithCancel(t.Context())
	returned := make(chan struct{})
	for range 3 {
		go func() {
			throttle.Wait(ctx, time.Hour)
			returned <- struct{}{}
		}()
	}
	<-returned
	<-returned
	require.Len(t, throttle.waiting, 1)
	cancel()
	<-returned
}
