package function

import "slices"

// timescaleFunctions are TimescaleDB's functions that manage tables. The session computes them,
// and knows the types of the arguments, so a parameter of type "any" can take an interval, a time
// or an integer. All are volatile and not strict. A function whose result has named columns, or
// that has the flag r, returns a set. The flag d marks the functions that change tables,
// and p the procedures, which CALL takes.
//
// by_range and by_hash describe a dimension as json, because Fasti has no type for that.
const timescaleFunctions = `
create_hypertable(regclass,name,name,int4,name,name,any,bool,bool,any,bool,any,any,any,any,any,bool) hypertable_id:int4,schema_name:name,table_name:name,created:bool d
create_hypertable(regclass,json,bool,bool,bool) hypertable_id:int4,created:bool d
add_dimension(regclass,name,int4,any,any,bool) dimension_id:int4,schema_name:name,table_name:name,column_name:name,created:bool d
add_dimension(regclass,json,bool) dimension_id:int4,created:bool d
by_range(name,any,any) json
by_hash(name,int4,any) json
set_chunk_time_interval(regclass,any,name) void d
set_partitioning_interval(regclass,any,name) void d
set_number_partitions(regclass,int4,name) void d
enable_chunk_skipping(regclass,name,bool) column_stats_id:int4,enabled:bool d
show_chunks(regclass,any,any,any,any) text r
drop_chunks(regclass,any,any,bool,any,any) text r d
refresh_continuous_aggregate(regclass,any,any,bool,bool) void d p

add_retention_policy(regclass,any,bool,interval,timestamptz,text,interval) int4 d
remove_retention_policy(regclass,bool) void d
add_compression_policy(regclass,any,bool,interval,timestamptz,text,interval) int4 d
remove_compression_policy(regclass,bool) bool d
add_columnstore_policy(regclass,any,bool,interval,timestamptz,text,interval) void d p
remove_columnstore_policy(regclass,bool) void d p
add_reorder_policy(regclass,name,bool,timestamptz,text) int4 d
remove_reorder_policy(regclass,bool) void d
add_continuous_aggregate_policy(regclass,any,any,interval,bool,timestamptz,text,bool,int4,int4,bool) int4 d
remove_continuous_aggregate_policy(regclass,bool,bool) void d
set_integer_now_func(regclass,any,bool) void d
add_job(any,interval,jsonb,timestamptz,bool,any,bool,text,text) int4 d
alter_job(int4,interval,interval,int4,interval,bool,jsonb,timestamptz,bool,any,bool,timestamptz,text,text) job_id:int4,schedule_interval:interval,max_runtime:interval,max_retries:int4,retry_period:interval,scheduled:bool,config:jsonb,next_start:timestamptz,check_config:text,fixed_schedule:bool,initial_start:timestamptz,timezone:text,application_name:name d
delete_job(int4) void d
run_job(int4) void p
compress_chunk(text,bool,bool) text
compress_chunk(regclass,bool,bool) text
decompress_chunk(text,bool) text
decompress_chunk(regclass,bool) text
recompress_chunk(text,bool) void p
recompress_chunk(regclass,bool) void p
convert_to_columnstore(text,bool,bool) void p
convert_to_columnstore(regclass,bool,bool) void p
convert_to_rowstore(text,bool) void p
convert_to_rowstore(regclass,bool) void p
reorder_chunk(text,any,bool) void
reorder_chunk(regclass,any,bool) void
`

// timescaleNames are the names and defaults of the parameters of timescaleFunctions.
const timescaleNames = `
create_hypertable(regclass,name,name,int4,name,name,any,bool,bool,any,bool,any,any,any,any,any,bool) relation time_column_name partitioning_column=NULL number_partitions=NULL associated_schema_name=NULL associated_table_prefix=NULL chunk_time_interval=NULL create_default_indexes=true if_not_exists=false partitioning_func=NULL migrate_data=false time_partitioning_func=NULL chunk_target_size=NULL chunk_sizing_func=NULL replication_factor=NULL data_nodes=NULL distributed=NULL
create_hypertable(regclass,json,bool,bool,bool) relation dimension create_default_indexes=true if_not_exists=false migrate_data=false
add_dimension(regclass,name,int4,any,any,bool) hypertable column_name number_partitions=NULL chunk_time_interval=NULL partitioning_func=NULL if_not_exists=false
add_dimension(regclass,json,bool) hypertable dimension if_not_exists=false
by_range(name,any,any) column_name partition_interval=NULL partition_func=NULL
by_hash(name,int4,any) column_name number_partitions partition_func=NULL
set_chunk_time_interval(regclass,any,name) hypertable chunk_time_interval dimension_name=NULL
set_partitioning_interval(regclass,any,name) hypertable partition_interval dimension_name=NULL
set_number_partitions(regclass,int4,name) hypertable number_partitions dimension_name=NULL
enable_chunk_skipping(regclass,name,bool) hypertable column_name if_not_exists=false
show_chunks(regclass,any,any,any,any) relation older_than=NULL newer_than=NULL created_before=NULL created_after=NULL
drop_chunks(regclass,any,any,bool,any,any) relation older_than=NULL newer_than=NULL verbose=false created_before=NULL created_after=NULL
refresh_continuous_aggregate(regclass,any,any,bool,bool) continuous_aggregate window_start window_end force=false thaw=false

add_retention_policy(regclass,any,bool,interval,timestamptz,text,interval) relation drop_after=NULL if_not_exists=false schedule_interval=NULL initial_start=NULL timezone=NULL drop_created_before=NULL
remove_retention_policy(regclass,bool) relation if_exists=false
add_compression_policy(regclass,any,bool,interval,timestamptz,text,interval) hypertable compress_after=NULL if_not_exists=false schedule_interval=NULL initial_start=NULL timezone=NULL compress_created_before=NULL
remove_compression_policy(regclass,bool) hypertable if_exists=false
add_columnstore_policy(regclass,any,bool,interval,timestamptz,text,interval) hypertable after=NULL if_not_exists=false schedule_interval=NULL initial_start=NULL timezone=NULL created_before=NULL
remove_columnstore_policy(regclass,bool) hypertable if_exists=false
add_reorder_policy(regclass,name,bool,timestamptz,text) hypertable index_name if_not_exists=false initial_start=NULL timezone=NULL
remove_reorder_policy(regclass,bool) hypertable if_exists=false
add_continuous_aggregate_policy(regclass,any,any,interval,bool,timestamptz,text,bool,int4,int4,bool) continuous_aggregate start_offset end_offset schedule_interval if_not_exists=false initial_start=NULL timezone=NULL include_tiered_data=NULL buckets_per_batch=NULL max_batches_per_execution=NULL refresh_newest_first=NULL
remove_continuous_aggregate_policy(regclass,bool,bool) continuous_aggregate if_not_exists=false if_exists=NULL
set_integer_now_func(regclass,any,bool) hypertable integer_now_func replace_if_exists=false
add_job(any,interval,jsonb,timestamptz,bool,any,bool,text,text) proc schedule_interval config=NULL initial_start=NULL scheduled=true check_config=NULL fixed_schedule=true timezone=NULL job_name=NULL
alter_job(int4,interval,interval,int4,interval,bool,jsonb,timestamptz,bool,any,bool,timestamptz,text,text) job_id schedule_interval=NULL max_runtime=NULL max_retries=NULL retry_period=NULL scheduled=NULL config=NULL next_start=NULL if_exists=false check_config=NULL fixed_schedule=NULL initial_start=NULL timezone=NULL job_name=NULL
delete_job(int4) job_id
run_job(int4) job_id
compress_chunk(text,bool,bool) uncompressed_chunk if_not_compressed=true recompress=false
compress_chunk(regclass,bool,bool) uncompressed_chunk if_not_compressed=true recompress=false
decompress_chunk(text,bool) uncompressed_chunk if_compressed=true
decompress_chunk(regclass,bool) uncompressed_chunk if_compressed=true
recompress_chunk(text,bool) chunk if_not_compressed=true
recompress_chunk(regclass,bool) chunk if_not_compressed=true
convert_to_columnstore(text,bool,bool) chunk if_not_columnstore=true recompress=false
convert_to_columnstore(regclass,bool,bool) chunk if_not_columnstore=true recompress=false
convert_to_rowstore(text,bool) chunk if_columnstore=true
convert_to_rowstore(regclass,bool) chunk if_columnstore=true
reorder_chunk(text,any,bool) chunk index=NULL verbose=false
reorder_chunk(regclass,any,bool) chunk index=NULL verbose=false
`

// IsProcedure reports whether CALL takes the function of this name.
func IsProcedure(name string) bool {
	return slices.ContainsFunc(signatures().byName[name], func(s *Signature) bool { return s.Procedure })
}

// addTimescale adds timescaleFunctions and ownFunctions to the table.
func (t *table) addTimescale() {
	first := len(t.all)
	t.addLines(Scalar, timescaleFunctions)
	t.addLines(Scalar, ownFunctions)
	for _, s := range t.all[first:] {
		s.ManagesTables, s.Volatility, s.Strict = true, Volatile, false
		if s.Outs != nil || s.returnsSet {
			s.Kind = SetReturning
		}
	}
	t.addNames(timescaleNames)
	t.addNames(ownNames)
}
