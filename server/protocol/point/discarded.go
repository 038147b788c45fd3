package point

// Part is something in a request that is not stored, and yet does not make the request fail.
type Part int

const (
	// Exemplars are examples of the events behind a sample.
	Exemplars Part = iota
	// Metadata is the type, help text and unit of a metric.
	Metadata
	// ResourceAttributes are those of an OTLP resource that has neither a job nor an instance.
	ResourceAttributes
	// ExistingPoints have the key of a row that their role may not update. They may be mere repeats.
	ExistingPoints
	parts
)

// String returns the name that senders and metrics show.
func (p Part) String() string {
	return [parts]string{"exemplars", "metadata", "resource_attributes", "existing_points"}[p]
}

// Discarded counts the elements of each Part.
type Discarded [parts]int
