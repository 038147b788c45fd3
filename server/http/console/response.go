package console

import (
	"bytes"
	"encoding/json"
	"fmt"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/dejaq/fasti/meta/types"
)

const (
	// maxResponseBytes bounds the rows, column names and notices of one response together.
	maxResponseBytes = 8 << 20
	// maxResults and maxNotices bound the results and the notices of one script.
	maxResults = 1000
	maxNotices = 1000
	// columnBytes is roughly the size of a column's description without its name.
	columnBytes = 48
)

// transactionStates names the statuses of ReadyForQuery.
var transactionStates = map[byte]string{statusIdle: "idle", 'T': "open", 'E': "failed"}

// queryResponse is the outcome of a query. An error of a statement is part of it, because the
// statements before that one have results.
type queryResponse struct {
	Results []*result `json:"results"`
	Notices []message `json:"notices"`
	Error   *message  `json:"error,omitempty"`
	// Truncated means that whole results or notices were left out.
	Truncated bool `json:"truncated"`
	// Completed counts the statements that have succeeded, including those whose results were left out.
	Completed   int     `json:"completed"`
	ElapsedMs   float64 `json:"elapsedMs"`
	Transaction string  `json:"transaction"`

	maxRows int
	// bytes counts against maxResponseBytes.
	bytes int
	// current is the result whose rows are arriving, or nil.
	current *result
}

// result is the outcome of one statement.
type result struct {
	Columns []column `json:"columns"`
	// Rows has a JSON array of strings and nulls for each row.
	Rows []json.RawMessage `json:"rows"`
	// Tag is the command tag. It is empty if the query was stopped at the row limit.
	Tag string `json:"tag"`
	// Truncated means that Rows has only the first rows.
	Truncated bool `json:"truncated"`
	// Times maps the dates and timestamps in Rows to the ISO style, if DateStyle is another one.
	Times map[string]string `json:"times,omitempty"`
}

type column struct {
	Name string `json:"name"`
	// Type is the name in pg_type, such as int8.
	Type string `json:"type"`
	OID  uint32 `json:"oid"`
}

// message is an error or a notice.
type message struct {
	Severity string `json:"severity"`
	Code     string `json:"code"`
	Message  string `json:"message"`
	Detail   string `json:"detail,omitempty"`
	Hint     string `json:"hint,omitempty"`
	// Context says in which functions the message arose, innermost first.
	Context string `json:"context,omitempty"`
	// Position counts the characters of the request's SQL from 1.
	Position int32 `json:"position,omitempty"`
}

func newResponse(maxRows int) *queryResponse {
	return &queryResponse{Results: []*result{}, Notices: []message{}, maxRows: maxRows}
}

func messageOf(m *pgproto3.ErrorResponse) message {
	// A message can quote a value of any size.
	cut := func(s string) string { return fmt.Sprintf("%.10000s", s) }
	return message{m.Severity, m.Code, cut(m.Message), cut(m.Detail), cut(m.Hint), cut(m.Where), m.Position}
}

// add records a message of the server.
func (r *queryResponse) add(received pgproto3.BackendMessage) {
	switch m := received.(type) {
	case *pgproto3.RowDescription:
		r.current = newResult()
		for _, f := range m.Fields {
			c := column{Name: string(f.Name), Type: "text", OID: f.DataTypeOID}
			if t, ok := types.ByOID(f.DataTypeOID); ok { // an enum is shown as text
				c.Type = t.Udt()
			}
			r.current.Columns = append(r.current.Columns, c)
		}
	case *pgproto3.DataRow:
		r.addRow(m.Values)
	case *pgproto3.CopyOutResponse:
		r.current = newResult()
		r.current.Columns = []column{{"copy", "text", types.Of(types.Text).OID()}}
	case *pgproto3.CopyData:
		r.addRow([][]byte{bytes.TrimSuffix(m.Data, []byte("\n"))})
	case *pgproto3.CommandComplete:
		r.finishResult(string(m.CommandTag))
	case *pgproto3.PortalSuspended:
		r.finishResult("")
	case *pgproto3.ErrorResponse:
		r.Error, r.current = new(messageOf(m)), nil
	case *pgproto3.NoticeResponse:
		r.addNotice(messageOf((*pgproto3.ErrorResponse)(m)))
	case *pgproto3.NotificationResponse:
		r.addNotice(message{Severity: "NOTICE", Code: "00000", Message: fmt.Sprintf("notification on channel %q", m.Channel), Detail: m.Payload})
	}
}

func newResult() *result { return &result{Columns: []column{}, Rows: []json.RawMessage{}} }

// reserve counts size bytes if they fit in the response.
func (r *queryResponse) reserve(size int) bool {
	if r.bytes+size > maxResponseBytes {
		return false
	}
	r.bytes += size
	return true
}

func (r *queryResponse) addRow(values [][]byte) {
	if r.current == nil || r.current.Truncated {
		return
	}
	size := 0
	for _, v := range values {
		size += len(v)
	}
	if len(r.current.Rows) == r.maxRows || r.bytes+size > maxResponseBytes {
		r.current.Truncated = true
		return
	}
	row := make([]*string, len(values))
	for i, v := range values {
		if v != nil {
			row[i] = new(string(v))
		}
	}
	encoded, _ := json.Marshal(row) // strings always encode
	if r.current.Truncated = !r.reserve(len(encoded)); !r.current.Truncated {
		r.current.Rows = append(r.current.Rows, encoded)
	}
}

func (r *queryResponse) finishResult(tag string) {
	finished := r.current
	if r.current = nil; finished == nil {
		finished = newResult()
	}
	finished.Tag = tag
	r.Completed++
	// A result whose rows have filled the response must still be sent, so its columns may exceed the limit.
	if len(r.Results) == maxResults || r.bytes > maxResponseBytes {
		r.Truncated = true
		return
	}
	for _, c := range finished.Columns {
		r.bytes += columnBytes + len(c.Name)
	}
	r.Results = append(r.Results, finished)
}

func (r *queryResponse) addNotice(m message) {
	if len(r.Notices) >= maxNotices || !r.reserve(len(m.Message)+len(m.Detail)+len(m.Hint)+len(m.Context)) {
		r.Truncated = true
		return
	}
	r.Notices = append(r.Notices, m)
}

// warn adds a warning of the console itself.
func (r *queryResponse) warn(code, text string) {
	r.Notices = append(r.Notices, message{Severity: "WARNING", Code: code, Message: text})
}
