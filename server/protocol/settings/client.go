package settings

import (
	"strconv"
	"strings"

	"github.com/dejaq/fasti/kv/cluster/feed"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// clientSettings are parameters that clients and the scripts of pg_dump set,
// although Fasti has nothing that would differ: either value is the same then, or
// only the true one is taken.
func clientSettings() []Definition {
	either := func(name, initial, describe string) Definition {
		return Definition{Name: name, Default: initial, check: boolean(name), Description: describe}
	}
	one := func(name, value, describe string) Definition {
		return Definition{Name: name, Default: value, check: only(name, value), Description: describe}
	}
	shown := func(name, value, describe string) Definition {
		return Definition{Name: name, Default: value, Fixed: true, Description: describe}
	}
	// Fasti writes English, with a decimal point. Only the currency symbol of en_US differs from that of C.
	locale := func(name, describe string) Definition {
		return Definition{Name: name, Default: "C.UTF-8", Description: describe, check: func(text string) (string, error) {
			language, _, _ := strings.Cut(text, ".")
			isEnglish := language == "en_US" && name != "lc_monetary" || strings.HasPrefix(language, "en_") && name == "lc_messages"
			if language != "" && language != "C" && language != "POSIX" && !isEnglish {
				return "", sqlerr.NotSupported("setting parameter %q to %q", name, text)
			}
			return text, nil
		}}
	}
	return []Definition{
		shown("archive_mode", "off", "Allows archiving of WAL files using archive_command."),
		shown("archive_timeout", "0", "Sets the amount of time to wait before forcing a switch to the next WAL file."),
		shown("autovacuum", "on", "Starts the autovacuum subprocess."),
		shown("autovacuum_naptime", "1min", "Time to sleep between autovacuum runs."),
		shown("autovacuum_vacuum_scale_factor", "0.2", "Number of tuple updates or deletes prior to vacuum as a fraction of reltuples."),
		shown("autovacuum_vacuum_threshold", "50", "Minimum number of tuple updates or deletes prior to vacuum."),
		shown("block_size", "8192", "Shows the size of a disk block."),
		either("check_function_bodies", "on", "Check routine bodies during CREATE FUNCTION and CREATE PROCEDURE."),
		one("default_table_access_method", "heap", "Sets the default table access method for new tables."),
		either("default_transaction_deferrable", "off", "Sets the default deferrable status of new transactions."),
		one("default_with_oids", "off", "WITH OIDS is no longer supported; this can only be false."),
		either("escape_string_warning", "on", "Warn about backslash escapes in ordinary string literals."),
		shown("hot_standby", "on", "Allows connections and queries during recovery."),
		either("jit", "off", "Allow JIT compilation."),
		locale("lc_messages", "Sets the language in which messages are displayed."),
		locale("lc_monetary", "Sets the locale for formatting monetary amounts."),
		locale("lc_numeric", "Sets the locale for formatting numbers."),
		locale("lc_time", "Sets the locale for formatting date and time values."),
		shown("max_function_args", "100", "Shows the maximum number of function arguments."),
		shown("max_index_keys", "32", "Shows the maximum number of index keys."),
		shown("max_prepared_transactions", "0", "Sets the maximum number of simultaneously prepared transactions."),
		one("quote_all_identifiers", "off", "When generating SQL fragments, quote all identifiers."),
		either("row_security", "on", "Enable row security."),
		{
			Name: "session_replication_role", Default: "origin", check: enum("session_replication_role", "origin", "replica", "local"),
			Description: "Sets the session's behavior for triggers and rewrite rules.",
		},
		shown("shared_preload_libraries", "timescaledb,pg_stat_statements", "Lists shared libraries to preload into server."),
		either("synchronize_seqscans", "on", "Enable synchronized sequential scans."),
		// Programs use compression and policies only under this value. It says nothing about the license of Fasti.
		one("timescaledb.license", "timescale", "Names the edition of TimescaleDB whose functions are available."),
		// Monitoring tools such as pgwatch stop at a parameter that they cannot read.
		shown("checkpoint_completion_target", "0.9", "Time spent flushing dirty buffers during checkpoint, as fraction of checkpoint interval."),
		shown("checkpoint_timeout", "5min", "Sets the maximum time between automatic WAL checkpoints."),
		shown("fsync", "on", "Forces synchronization of updates to disk."),
		shown("full_page_writes", "on", "Writes full pages to WAL when first modified after a checkpoint."),
		shown("io_method", "sync", "Selects the method for executing asynchronous I/O."),
		shown("track_counts", "on", "Collects statistics on database activity."),
		either("transaction_deferrable", "off", "Whether to defer a read-only serializable transaction until it can be executed with no possible serialization failures."),
		shown("data_directory_mode", "0700", "Shows the mode of the data directory."),
		shown("max_replication_slots", strconv.Itoa(feed.MaxSlots), "Shows the maximum number of replication slots."),
		shown("max_wal_senders", strconv.Itoa(feed.MaxSlots), "Shows the maximum number of replication streams."),
		{Name: "wal_sender_timeout", Default: "1min", check: milliseconds("wal_sender_timeout"), Description: "Sets how long a replication stream waits for a silent client."},
		shown("wal_level", "logical", "Sets the level of information written to the WAL."),
		{
			Name: "xmloption", Default: "content", check: enum("xmloption", "content", "document"),
			Description: "Sets whether XML data in implicit parsing and serialization operations is to be considered as documents or content fragments.",
		},
	}
}

// SharedBuffers returns the parameter that shows the size of the node's block cache.
func SharedBuffers(bytes int64) Definition {
	return Definition{Name: "shared_buffers", Default: strconv.FormatInt(bytes>>20, 10) + "MB", Fixed: true, Description: "Shows the size of the block cache."}
}

// SlotLimit returns the parameter that shows how many bytes a replication slot may keep on the node.
func SlotLimit(bytes int64) Definition {
	return Definition{Name: "max_slot_wal_keep_size", Default: strconv.FormatInt(bytes>>20, 10) + "MB", Fixed: true, Description: "Shows the size at which a replication slot is lost."}
}

// HBAFile returns the parameter that shows the path of the rules for connections, which may be empty.
func HBAFile(path string) Definition {
	return Definition{Name: "hba_file", Default: path, Fixed: true, Description: "Shows the file with the rules for connections."}
}
