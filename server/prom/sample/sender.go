package sample

import (
	"hash/maphash"

	common "go.opentelemetry.io/proto/otlp/common/v1"
)

// PromoteAll in Batch.Promoted stands for all attributes of a resource.
const PromoteAll = "*"

// Sender has what tells the senders of one OTLP series apart.
type Sender struct {
	// origin is a hash of the attributes of the resource and of the name of the scope.
	origin uint64
	// The point counts the events from start to time, in Unix milliseconds. start is 0 if it is unknown.
	start, time int64
}

// CollidesWith reports whether two points of a series come from senders that run at the same time.
// A sender that has restarted does not collide with its former self.
func (s Sender) CollidesWith(o Sender) bool {
	if s.start == 0 || o.start == 0 {
		return s.origin != o.origin && max(s.time-o.time, o.time-s.time) < 2*infoPeriod
	}
	return (s.origin != o.origin || s.start != o.start) && s.start < o.time && o.start < s.time
}

var senderSeed = maphash.MakeSeed()

// hashAttributes does not depend on their order.
func hashAttributes(attributes []*common.KeyValue) (sum uint64) {
	for _, a := range attributes {
		sum += maphash.Comparable(senderSeed, [...]string{a.GetKey(), attributeText(a.GetValue())})
	}
	return sum
}

// beginScope notes the name in a message ScopeMetrics.
func (t *target) beginScope(message []byte) error {
	const scopeField, nameField = 1, 1
	t.scopeHash = 0
	return eachNested(message, scopeField, func(scope []byte) error {
		return eachNested(scope, nameField, func(name []byte) error {
			t.scopeHash = maphash.Bytes(senderSeed, name)
			return nil
		})
	})
}

// endSeries adds the series of the current point, together with its sender.
func (t *target) endSeries() error {
	b, series := t.batch, t.batch.Series()
	if err := b.endSeries(); err != nil || b.Series() == series {
		return err
	}
	s := Sender{origin: t.resourceHash + t.scopeHash, time: t.millis()}
	if start := int64(t.point.GetStartTimeUnixNano() / 1e6); t.isCumulative && start < s.time {
		s.start = start
	}
	b.Senders = append(append(b.Senders, make([]Sender, series-len(b.Senders))...), s)
	return nil
}
