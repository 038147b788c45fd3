package function

// catalogFunctions are the functions over the system catalogs: a session computes
// them by looking its catalog view up. What takes a regclass in PostgreSQL takes an
// oid here, to which that type converts.
const catalogFunctions = `
acldefault(char,oid) _text
age(xid) int4 s
col_description(oid,int4) text s
format_type(oid,int4) text s n
getdatabaseencoding() name s
pg_cancel_backend(int4) bool v
pg_client_encoding() name s
pg_terminate_backend(int4,int8) bool v
has_any_column_privilege(name,text,text) bool s
has_any_column_privilege(name,oid,text) bool s
has_any_column_privilege(oid,text,text) bool s
has_any_column_privilege(oid,oid,text) bool s
has_any_column_privilege(text,text) bool s
has_any_column_privilege(oid,text) bool s
has_column_privilege(name,text,text,text) bool s
has_column_privilege(name,text,int2,text) bool s
has_column_privilege(name,oid,text,text) bool s
has_column_privilege(name,oid,int2,text) bool s
has_column_privilege(oid,text,text,text) bool s
has_column_privilege(oid,text,int2,text) bool s
has_column_privilege(oid,oid,text,text) bool s
has_column_privilege(oid,oid,int2,text) bool s
has_column_privilege(text,text,text) bool s
has_column_privilege(text,int2,text) bool s
has_column_privilege(oid,text,text) bool s
has_column_privilege(oid,int2,text) bool s
has_database_privilege(name,text,text) bool s
has_database_privilege(name,oid,text) bool s
has_database_privilege(oid,text,text) bool s
has_database_privilege(oid,oid,text) bool s
has_database_privilege(text,text) bool s
has_database_privilege(oid,text) bool s
has_foreign_data_wrapper_privilege(name,text,text) bool s
has_foreign_data_wrapper_privilege(name,oid,text) bool s
has_foreign_data_wrapper_privilege(oid,text,text) bool s
has_foreign_data_wrapper_privilege(oid,oid,text) bool s
has_foreign_data_wrapper_privilege(text,text) bool s
has_foreign_data_wrapper_privilege(oid,text) bool s
has_function_privilege(name,text,text) bool s
has_function_privilege(name,oid,text) bool s
has_function_privilege(oid,text,text) bool s
has_function_privilege(oid,oid,text) bool s
has_function_privilege(text,text) bool s
has_function_privilege(oid,text) bool s
has_language_privilege(name,text,text) bool s
has_language_privilege(name,oid,text) bool s
has_language_privilege(oid,text,text) bool s
has_language_privilege(oid,oid,text) bool s
has_language_privilege(text,text) bool s
has_language_privilege(oid,text) bool s
has_parameter_privilege(name,text,text) bool s
has_parameter_privilege(oid,text,text) bool s
has_parameter_privilege(text,text) bool s
has_schema_privilege(name,text,text) bool s
has_schema_privilege(name,oid,text) bool s
has_schema_privilege(oid,text,text) bool s
has_schema_privilege(oid,oid,text) bool s
has_schema_privilege(text,text) bool s
has_schema_privilege(oid,text) bool s
has_sequence_privilege(name,text,text) bool s
has_sequence_privilege(name,oid,text) bool s
has_sequence_privilege(oid,text,text) bool s
has_sequence_privilege(oid,oid,text) bool s
has_sequence_privilege(text,text) bool s
has_sequence_privilege(oid,text) bool s
has_server_privilege(name,text,text) bool s
has_server_privilege(name,oid,text) bool s
has_server_privilege(oid,text,text) bool s
has_server_privilege(oid,oid,text) bool s
has_server_privilege(text,text) bool s
has_server_privilege(oid,text) bool s
has_table_privilege(name,text,text) bool s
has_table_privilege(name,oid,text) bool s
has_table_privilege(oid,text,text) bool s
has_table_privilege(oid,oid,text) bool s
has_table_privilege(text,text) bool s
has_table_privilege(oid,text) bool s
has_tablespace_privilege(name,text,text) bool s
has_tablespace_privilege(name,oid,text) bool s
has_tablespace_privilege(oid,text,text) bool s
has_tablespace_privilege(oid,oid,text) bool s
has_tablespace_privilege(text,text) bool s
has_tablespace_privilege(oid,text) bool s
has_type_privilege(name,text,text) bool s
has_type_privilege(name,oid,text) bool s
has_type_privilege(oid,text,text) bool s
has_type_privilege(oid,oid,text) bool s
has_type_privilege(text,text) bool s
has_type_privilege(oid,text) bool s
mxid_age(xid) int4 s
obj_description(oid,name) text s
oidvectortypes(_oid) text s
obj_description(oid) text s
pg_char_to_encoding(name) int4 s
pg_collation_actual_version(oid) text v
pg_collation_for(any) text s n
pg_collation_is_visible(oid) bool s
pg_conf_load_time() timestamptz s
pg_conversion_is_visible(oid) bool s
pg_database_size(name) int8 v
pg_database_size(oid) int8 v
pg_describe_object(oid,oid,int4) text s
pg_encoding_max_length(int4) int4
pg_encoding_to_char(int4) name s
pg_function_is_visible(oid) bool s
pg_get_constraintdef(oid) text s
pg_get_constraintdef(oid,bool) text s
pg_get_expr(text,oid) text s
pg_relation_size(regclass) int8 v
pg_relation_size(regclass,text) int8 v
pg_table_size(regclass) int8 v
pg_total_relation_size(regclass) int8 v
pg_indexes_size(regclass) int8 v
hypertable_size(regclass) int8 v
hypertable_approximate_size(regclass) int8 v
hypertable_index_size(regclass) int8 v
approximate_row_count(regclass) int8 v
compact(regclass) void v
drain_node(int4) void v
undrain_node(int4) void v
decommission_node(int4) void v
rotate_secret() text v
move_shards(regclass,int4) int8 v
move_shards(regclass,int4,int4) int8 v
move_shards(regclass,int4,int4,timestamp) int8 v
balance_shards() bool v
balance_shards(bool) bool v
group_replicas() int4 v
group_replicas(int4) int4 v
repair_node(int4) void v
abandon_node(int4) void v
recovery_report() text v
recovery_report(_int4) text v
recover_groups() text v
recover_groups(_int4) text v
schedule_backups(text,interval,interval,timestamptz,text,interval) void v n
schedule_backups(text,interval,text,timestamptz,text,interval) void v n
unschedule_backups() void v
confirm_clock() void v
request_backup() void v
hold_work(text,interval) void v
run_work(text) void v
await_idle(interval) void v
leader_node(regclass) int4 v
leader_node(regclass,text) int4 v
leader_node(regclass,int8) int4 v
pg_relation_is_publishable(oid) bool s
pg_relation_is_updatable(oid,bool) int4 s
pg_column_is_updatable(oid,int2,bool) bool s
pg_partition_root(regclass) regclass
pg_relation_filenode(regclass) oid s
pg_relation_filepath(regclass) text s
pg_sequence_last_value(regclass) int8 v
pg_index_has_property(regclass,text) bool s
pg_index_column_has_property(regclass,int4,text) bool s
pg_get_replica_identity_index(regclass) regclass s
pg_get_statisticsobjdef_expressions(oid) _text s
pg_column_compression(any) text s
pg_database_collation_actual_version(oid) text v
pg_current_logfile() text v n
pg_current_logfile(text) text v n
pg_reload_conf() bool v
pg_rotate_logfile() bool v
current_schema() name s
current_schemas(bool) _name s
pg_advisory_unlock_all() void v
pg_advisory_lock(int8) void v
pg_try_advisory_lock(int8) bool v
pg_advisory_lock(int4,int4) void v
pg_try_advisory_lock(int4,int4) bool v
pg_advisory_lock_shared(int8) void v
pg_try_advisory_lock_shared(int8) bool v
pg_advisory_lock_shared(int4,int4) void v
pg_try_advisory_lock_shared(int4,int4) bool v
pg_advisory_xact_lock(int8) void v
pg_try_advisory_xact_lock(int8) bool v
pg_advisory_xact_lock(int4,int4) void v
pg_try_advisory_xact_lock(int4,int4) bool v
pg_advisory_xact_lock_shared(int8) void v
pg_try_advisory_xact_lock_shared(int8) bool v
pg_advisory_xact_lock_shared(int4,int4) void v
pg_try_advisory_xact_lock_shared(int4,int4) bool v
pg_advisory_unlock(int8) bool v
pg_advisory_unlock(int4,int4) bool v
pg_advisory_unlock_shared(int8) bool v
pg_advisory_unlock_shared(int4,int4) bool v
pg_blocking_pids(int4) _int4 v
pg_get_expr(text,oid,bool) text s
pg_get_function_arg_default(oid,int4) text s
pg_get_function_arguments(oid) text s
pg_get_function_identity_arguments(oid) text s
pg_get_function_result(oid) text s
pg_get_function_sqlbody(oid) text s
pg_get_functiondef(oid) text s
pg_get_indexdef(oid) text s
pg_get_indexdef(oid,int4,bool) text s
pg_get_partition_constraintdef(oid) text s
pg_get_partkeydef(oid) text s
pg_get_ruledef(oid) text s
pg_get_ruledef(oid,bool) text s
pg_get_serial_sequence(text,text) text s
pg_get_statisticsobjdef(oid) text s
pg_get_statisticsobjdef_columns(oid) text s
pg_get_triggerdef(oid) text s
pg_get_triggerdef(oid,bool) text s
pg_get_userbyid(oid) name s
pg_get_viewdef(text) text s
pg_get_viewdef(oid) text s
pg_get_viewdef(text,bool) text s
pg_get_viewdef(oid,bool) text s
pg_get_viewdef(oid,int4) text s
pg_has_role(name,name,text) bool s
pg_has_role(name,oid,text) bool s
pg_has_role(oid,name,text) bool s
pg_has_role(oid,oid,text) bool s
pg_has_role(name,text) bool s
pg_has_role(oid,text) bool s
pg_indexam_has_property(oid,text) bool s
pg_is_other_temp_schema(oid) bool s
pg_is_wal_replay_paused() bool v
pg_jit_available() bool v
pg_last_xact_replay_timestamp() timestamptz v
pg_last_wal_receive_lsn() pg_lsn v
pg_last_wal_replay_lsn() pg_lsn v
pg_current_wal_lsn() pg_lsn v
pg_current_wal_flush_lsn() pg_lsn v
pg_current_wal_insert_lsn() pg_lsn v
pg_drop_replication_slot(name) void v
pg_logical_emit_message(bool,text,text) pg_lsn v
pg_logical_emit_message(bool,text,bytea) pg_lsn v
_pg_char_max_length(oid,int4) int4
_pg_char_octet_length(oid,int4) int4
_pg_numeric_precision(oid,int4) int4
_pg_numeric_precision_radix(oid,int4) int4
_pg_numeric_scale(oid,int4) int4
_pg_datetime_precision(oid,int4) int4
_pg_interval_type(oid,int4) text
pg_lsn(text) pg_lsn s
-(pg_lsn,pg_lsn) numeric
-(pg_lsn,numeric) pg_lsn
+(pg_lsn,numeric) pg_lsn
+(numeric,pg_lsn) pg_lsn
pg_walfile_name(pg_lsn) text
pg_wal_lsn_diff(pg_lsn,pg_lsn) numeric
pg_wal_lsn_diff(pg_lsn,text) numeric s
pg_wal_lsn_diff(text,pg_lsn) numeric s
pg_wal_lsn_diff(text,text) numeric s
pg_walfile_name(text) text s
pg_my_temp_schema() oid s
pg_notification_queue_usage() float8 v
pg_notify(text,text) void v n
pg_opclass_is_visible(oid) bool s
pg_operator_is_visible(oid) bool s
pg_opfamily_is_visible(oid) bool s
pg_postmaster_start_time() timestamptz s
pg_settings_get_flags(text) _text s
pg_size_bytes(text) int8
pg_size_pretty(int8) text
pg_size_pretty(numeric) text
pg_stat_clear_snapshot() void v n
pg_restore_relation_stats(any...) bool v n
pg_restore_attribute_stats(any...) bool v n
pg_clear_relation_stats(text,text) void v n
pg_clear_attribute_stats(text,text,text,bool) void v n
pg_stat_get_analyze_count(oid) int8 s
pg_stat_get_backend_pid(int4) int4 s
pg_stat_get_blocks_fetched(oid) int8 s
pg_stat_get_blocks_hit(oid) int8 s
pg_stat_get_db_numbackends(oid) int4 s
pg_stat_get_dead_tuples(oid) int8 s
pg_stat_get_last_analyze_time(oid) timestamptz s
pg_stat_get_last_autoanalyze_time(oid) timestamptz s
pg_stat_get_last_autovacuum_time(oid) timestamptz s
pg_stat_get_last_vacuum_time(oid) timestamptz s
pg_stat_get_live_tuples(oid) int8 s
pg_stat_get_numscans(oid) int8 s
pg_stat_get_tuples_deleted(oid) int8 s
pg_stat_get_tuples_fetched(oid) int8 s
pg_stat_get_tuples_inserted(oid) int8 s
pg_stat_get_tuples_returned(oid) int8 s
pg_stat_get_tuples_updated(oid) int8 s
pg_stat_get_vacuum_count(oid) int8 s
pg_stat_statements_reset(oid,oid,int8) void v
pg_statistics_obj_is_visible(oid) bool s
pg_table_is_visible(oid) bool s
pg_tablespace_location(oid) text s
pg_tablespace_size(oid) int8 v
pg_tablespace_size(name) int8 v
pg_trigger_depth() int4 s
pg_ts_config_is_visible(oid) bool s
pg_ts_dict_is_visible(oid) bool s
pg_ts_parser_is_visible(oid) bool s
pg_ts_template_is_visible(oid) bool s
pg_type_is_visible(oid) bool s
row_security_active(oid) bool s
row_security_active(text) bool s
set_config(text,text,bool) text v n
shobj_description(oid,name) text s
to_ascii(text) text
to_ascii(text,int4) text
to_ascii(text,name) text
to_regclass(text) regclass s
to_regcollation(text) regcollation s
to_regnamespace(text) regnamespace s
to_regoper(text) regoper s
to_regoperator(text) regoperator s
to_regproc(text) regproc s
to_regprocedure(text) regprocedure s
to_regrole(text) regrole s
to_regtype(text) regtype s
txid_current() int8 s
fasti_xid() xid s
fasti_is_input_of(text,text) bool s
txid_current_if_assigned() int8 s
txid_status(int8) text v
txid_current_snapshot() pg_snapshot s
txid_snapshot_xmin(pg_snapshot) int8
txid_snapshot_xmax(pg_snapshot) int8
txid_visible_in_snapshot(int8,pg_snapshot) bool
pg_current_xact_id() xid8 s
pg_current_xact_id_if_assigned() xid8 s
pg_xact_status(xid8) text v
pg_current_snapshot() pg_snapshot s
pg_snapshot_xmin(pg_snapshot) xid8
pg_snapshot_xmax(pg_snapshot) xid8
pg_visible_in_snapshot(xid8,pg_snapshot) bool
pg_export_snapshot() text v
`

// Catalog returns the signatures that op.System computes.
func Catalog() []*Signature {
	t := signatures()
	return t.all[t.catalog[0]:t.catalog[1]]
}

// catalogSets are the set-returning functions that op.System computes.
const catalogSets = `
pg_get_keywords() word:text,catcode:text,barelabel:bool,catdesc:text,baredesc:text s
ts_token_type(oid) tokid:int4,alias:text,description:text
pg_timezone_names() name:text,abbrev:text,utc_offset:interval,is_dst:bool s
pg_timezone_abbrevs() abbrev:text,utc_offset:interval,is_dst:bool s
pg_available_extensions() name:name,default_version:text,comment:text s
pg_listening_channels() text s
pg_snapshot_xip(pg_snapshot) xid8
pg_config() name:text,setting:text s
pg_show_all_settings() name:text,setting:text,unit:text,category:text,short_desc:text,extra_desc:text,context:text,vartype:text,source:text,min_val:text,max_val:text,enumvals:_text,boot_val:text,reset_val:text,sourcefile:text,sourceline:int4,pending_restart:bool s
pg_control_system() pg_control_version:int4,catalog_version_no:int4,system_identifier:int8,pg_control_last_modified:timestamptz v
pg_control_recovery() min_recovery_end_lsn:pg_lsn,min_recovery_end_timeline:int4,backup_start_lsn:pg_lsn,backup_end_lsn:pg_lsn,end_of_backup_record_required:bool v
pg_control_checkpoint() checkpoint_lsn:pg_lsn,redo_lsn:pg_lsn,redo_wal_file:text,timeline_id:int4,prev_timeline_id:int4,full_page_writes:bool,next_xid:text,next_oid:oid,next_multixact_id:xid,next_multi_offset:xid,oldest_xid:xid,oldest_xid_dbid:oid,oldest_active_xid:xid,oldest_multi_xid:xid,oldest_multi_dbid:oid,oldest_commit_ts_xid:xid,newest_commit_ts_xid:xid,checkpoint_time:timestamptz v
pg_copy_logical_replication_slot(name,name) slot_name:name,lsn:pg_lsn v
pg_copy_logical_replication_slot(name,name,bool) slot_name:name,lsn:pg_lsn v
pg_copy_logical_replication_slot(name,name,bool,name) slot_name:name,lsn:pg_lsn v
pg_get_publication_tables(text...) pubid:oid,relid:oid,attrs:int2vector,qual:text s
pg_create_logical_replication_slot(name,name,bool,bool) slot_name:name,lsn:pg_lsn v
pg_create_physical_replication_slot(name,bool,bool) slot_name:name,lsn:pg_lsn v
pg_replication_slot_advance(name,pg_lsn) slot_name:name,end_lsn:pg_lsn v
pg_logical_slot_get_binary_changes(name,pg_lsn,int4,text...) lsn:pg_lsn,xid:xid,data:bytea v n
pg_logical_slot_peek_binary_changes(name,pg_lsn,int4,text...) lsn:pg_lsn,xid:xid,data:bytea v n
pg_ls_waldir() name:text,size:int8,modification:timestamptz v
pg_stat_get_progress_info(text) pid:int4,datid:oid,relid:oid,param1:int8,param2:int8,param3:int8,param4:int8,param5:int8,param6:int8,param7:int8,param8:int8,param9:int8,param10:int8,param11:int8,param12:int8,param13:int8,param14:int8,param15:int8,param16:int8,param17:int8,param18:int8,param19:int8,param20:int8 s
pg_ls_archive_statusdir() name:text,size:int8,modification:timestamptz v
pg_input_error_info(text,text) message:text,detail:text,hint:text,sql_error_code:text s
aclexplode(_text) grantor:oid,grantee:oid,privilege_type:text,is_grantable:bool s
fasti_sequence(oid) last_value:int8,log_cnt:int8,is_called:bool v
fasti_rollup_ranges(oid,int8,int8) stored_from:int8,stored_to:int8,stale_from:int8,stale_to:int8 s
fasti_rollup_nulls(oid) bool s
fasti_rollup_patch(oid) bool s
pg_sequence_parameters(oid) start_value:int8,minimum_value:int8,maximum_value:int8,increment:int8,cycle_option:bool,cache_size:int8,data_type:oid s
pg_options_to_table(_text) option_name:text,option_value:text s
_pg_expandarray(_int2) x:int2,n:int4
_pg_expandarray(_oid) x:oid,n:int4
pg_partition_ancestors(regclass) relid:regclass v
pg_get_sequence_data(regclass) last_value:int8,is_called:bool v
pg_partition_tree(regclass) relid:regclass,parentrelid:regclass,isleaf:bool,level:int4 v
pg_available_extension_versions() name:name,version:text,superuser:bool,trusted:bool,relocatable:bool,schema:name,requires:_name,comment:text s
pg_identify_object(oid,oid,int4) type:text,schema:text,name:text,identity:text s
hypertable_approximate_detailed_size(regclass) table_bytes:int8,index_bytes:int8,toast_bytes:int8,total_bytes:int8 v
chunks_detailed_size(regclass) chunk_schema:name,chunk_name:text,table_bytes:int8,index_bytes:int8,toast_bytes:int8,total_bytes:int8,node_name:name v
chunk_compression_stats(regclass) chunk_schema:name,chunk_name:text,compression_status:text,before_compression_table_bytes:int8,before_compression_index_bytes:int8,before_compression_toast_bytes:int8,before_compression_total_bytes:int8,after_compression_table_bytes:int8,after_compression_index_bytes:int8,after_compression_toast_bytes:int8,after_compression_total_bytes:int8,node_name:name v
hypertable_compression_stats(regclass) total_chunks:int8,number_compressed_chunks:int8,before_compression_table_bytes:int8,before_compression_index_bytes:int8,before_compression_toast_bytes:int8,before_compression_total_bytes:int8,after_compression_table_bytes:int8,after_compression_index_bytes:int8,after_compression_toast_bytes:int8,after_compression_total_bytes:int8,node_name:name v
chunk_columnstore_stats(regclass) chunk_schema:name,chunk_name:text,compression_status:text,before_compression_table_bytes:int8,before_compression_index_bytes:int8,before_compression_toast_bytes:int8,before_compression_total_bytes:int8,after_compression_table_bytes:int8,after_compression_index_bytes:int8,after_compression_toast_bytes:int8,after_compression_total_bytes:int8,node_name:name v
hypertable_columnstore_stats(regclass) total_chunks:int8,number_compressed_chunks:int8,before_compression_table_bytes:int8,before_compression_index_bytes:int8,before_compression_toast_bytes:int8,before_compression_total_bytes:int8,after_compression_table_bytes:int8,after_compression_index_bytes:int8,after_compression_toast_bytes:int8,after_compression_total_bytes:int8,node_name:name v
hypertable_detailed_size(regclass) table_bytes:int8,index_bytes:int8,toast_bytes:int8,total_bytes:int8,node_name:name v
`

// CatalogSets returns the set-returning signatures that op.System computes.
func CatalogSets() []*Signature {
	t := signatures()
	return t.all[t.catalogSets[0]:t.catalogSets[1]]
}
