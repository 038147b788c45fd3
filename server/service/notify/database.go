package notify

import (
	"strconv"

	"github.com/dejaq/fasti/meta/schema"
)

// ChannelPrefix returns the text that precedes the names of a database's channels in the Hub. It
// ends with a zero byte, which no name contains. The first database has no prefix, because nodes of
// earlier releases know its channels by their plain names.
func ChannelPrefix(database schema.ObjectID) string {
	if schema.StoredDatabase(database) == 0 {
		return ""
	}
	return strconv.FormatUint(uint64(database), 10) + "\x00"
}
