package pgwire

import (
	"context"
	"net/netip"
	"time"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/server/protocol/auth"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value/charset"
)

// Handler is the session behind one connection. All methods are called by the
// connection's goroutine, one at a time. ctx ends at cancel, hang-up or shutdown
// and its cause is a *sqlerr.Error. A returned error is sent as ErrorResponse;
// in the extended protocol the connection then drops messages up to Sync by
// itself. A *sqlerr.Error's Pos is in characters by then. ctx outlives the call, and
// may be cancelled during a later one.
type Handler interface {
	// Query runs a simple query string of zero or more statements and writes
	// their results to w.
	Query(ctx context.Context, text string, w *Writer) error
	// Parse makes a prepared statement; name "" replaces the unnamed one. oids
	// may be shorter than the parameters; 0 leaves a type open. mayRepeat allows ErrRepeat.
	Parse(ctx context.Context, name, text string, oids []uint32, mayRepeat bool) error
	// Bind makes a portal. It decodes the values before it returns: they alias
	// the frame.
	Bind(ctx context.Context, b Bind) error
	// DescribeStatement and DescribePortal return shapes; nil columns mean
	// NoData. formats are a portal's, one per column.
	DescribeStatement(ctx context.Context, name string) (params []uint32, columns []Column, err error)
	DescribePortal(ctx context.Context, name string) (columns []Column, formats []int16, err error)
	// Execute runs a portal for at most limit rows (0: all).
	Execute(ctx context.Context, portal string, limit uint32, w *Writer) error
	// CloseStatement and ClosePortal forget a name; an unknown one is no error.
	CloseStatement(name string)
	ClosePortal(name string)
	// Sync ends the implicit transaction: commits it, or rolls it back when a
	// message since the last Sync has failed. It is called after each Query too.
	Sync(ctx context.Context, failed bool, w *Writer) error
	// TxStatus is the byte of the next ReadyForQuery: 'I', 'T' or 'E'.
	TxStatus() byte
	// Patience returns how long the client may be silent after the next ReadyForQuery, 0
	// for ever, and the FATAL error that ends the connection then.
	Patience() (time.Duration, error)
	// ExitsOnError reports whether every error ends the connection.
	ExitsOnError() bool
	// Listening reports whether the session listens on a channel.
	Listening() bool
	// Deliver sends the waiting notifications with Writer.Notification. It is called after
	// Startup.Wake, as soon as a listening session is outside a transaction.
	Deliver(w *Writer)
	// Encoding returns the client's encoding, or nil for UTF-8. The connection converts statements,
	// names and messages. The Handler converts the values of parameters, rows and COPY.
	Encoding() *charset.Encoding
	// Close ends the session; an open transaction is rolled back.
	Close()
}

// Bind is the Bind message.
type Bind struct {
	Portal, Statement string
	// Formats has the parameters' formats: none (all text), one for all, or one
	// each; 0 is text, 1 binary.
	Formats []int16
	// Values alias the frame; nil is NULL.
	Values [][]byte
	// Results has the formats of the result columns, counted as Formats.
	Results []int16
}

// Column describes one result column.
type Column struct {
	Name string
	Type types.Type
	// Table and Number are the OID of the relation and the number of its column, if the result
	// column is a plain reference to one. Otherwise they are 0.
	Table  uint32
	Number int16
}

// Startup is what a client said in its StartupMessage.
type Startup struct {
	User, Database string
	// Parameters are the other run-time settings asked for.
	Parameters map[string]string
	// IsBackground marks the server's own work on behalf of User, who need not be able to log in.
	IsBackground bool
	// IsInProcess marks a connection of the program that embeds the node.
	IsInProcess bool
	// IsReplication marks a connection with replication=database.
	IsReplication bool
	// PID is the backend process id of this connection, > 0.
	PID uint32
	// Client and Server are the ends of the connection, zero for a Unix socket.
	Client, Server netip.AddrPort
	// Encryption is zero without TLS, and for the sessions of other protocols.
	Encryption auth.Encryption
	// Origin is the client as the audit trail names it. Method is how it has authenticated, or "" if it
	// has done so by another protocol or had no need to.
	Origin, Method string
	// EndCause returns why the session ends, or nil if its client has asked for that. It is for Handler.Close.
	EndCause func() error
	// Interrupt cancels the running statement, or ends the connection. It may be called by
	// any goroutine.
	Interrupt func(end bool)
	// Terminate ends the connection with an error, which it makes FATAL. Wake schedules a call of
	// Handler.Deliver. Any goroutine may call them, and they do not block.
	Terminate func(*sqlerr.Error)
	Wake      func()
	// WatchClient applies the session's settings for a client that vanishes. Any goroutine may call it.
	WatchClient func(ClientChecks)
	// Replies is the Writer that the Handler's methods get.
	Replies *Writer
	// Task admits the session's statements, and may be nil. It steps aside whenever the connection waits for its client.
	Task *admission.Task
}
