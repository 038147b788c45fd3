// Package place stores the files of backups and archives in a directory or in an S3 bucket. It wraps minio-go.
//
// A file is written at once and appears completely or not at all. Names consist of a folder and a
// file name. Both are restricted to a few characters, so that no name can leave the place.
package place
