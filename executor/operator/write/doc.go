// Package write implements the operators that change rows: Insert, Update and Delete.
//
// Each operator reads all its input, checks NOT NULL, passes the rows to the transaction and counts
// them. RETURNING rows are computed along the way but returned only at the end. The statement has
// therefore made all its changes before its first result row, however few rows the client fetches.
package write
