// Package backup tests backups, archives and fasti restore against real nodes, clusters and an S3 server.
package backup
