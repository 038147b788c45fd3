// Package protocol is the folder of logins, settings and the formats on the wire.
//
// The code in this folder may touch clients' bytes, never plans.
//
//   - audit: the lines of the audit trail.
//   - auth, hba: passwords, wrapping xdg-go/scram, with client certificates and the limit on failed
//     logins; the rules of pg_hba.conf.
//   - socket: reads and writes sockets without waking the monitor thread of Go's runtime, and
//     notices a client that has gone.
//   - pgwire: wraps pgproto3: the PostgreSQL protocol.
//   - rowenc, copyio: result rows for the protocol; COPY data in both directions.
//   - parquetenc, parquetfile: write and read Parquet files, wrapping parquet-go.
//   - record, literal: the cells that file readers produce; numbers and dates as people write them.
//   - pgoutput: change records, and their messages.
//   - settings: run-time parameters: SET, SHOW and their typed values.
//   - point: the decoders of line protocol and Prometheus remote write.
package protocol
