@testable import StatementGate

/// The server variables that have no session value.
enum GlobalVariables {
    /// Whether the gate has a rule for `SET GLOBAL` of this variable. A test fails if a supported server has a dynamic
    /// variable without one.
    static func isClassified(_ name: String) -> Bool {
        SessionVariables.effect(of: name) != nil || SessionVariables.globalsAffectingDDL.contains(name)
            || tuning.contains(Substring(name))
    }

    /// These variables affect neither replication nor stored data, so an administrator may set them on one node.
    private static let tuning: Set<Substring> = Set(
        """
        aria_checkpoint_interval aria_checkpoint_log_activity aria_encrypt_tables aria_group_commit \
        aria_group_commit_interval
        aria_log_file_size aria_log_purge_type aria_max_sort_file_size aria_pagecache_age_threshold \
        aria_pagecache_division_limit
        aria_recover_options aria_sync_log_dir concurrent_insert connect_timeout delay_key_write delayed_insert_limit \
        delayed_insert_timeout
        delayed_queue_size disconnect_on_expired_password encrypt_tmp_disk_tables event_scheduler \
        extra_max_connections flush flush_time
        ft_boolean_syntax general_log host_cache_size innodb_adaptive_flushing innodb_adaptive_flushing_lwm \
        innodb_adaptive_hash_index
        innodb_adaptive_hash_index_cells innodb_alter_copy_bulk innodb_autoextend_increment \
        innodb_buf_dump_status_frequency
        innodb_buffer_pool_dump_at_shutdown innodb_buffer_pool_dump_now innodb_buffer_pool_dump_pct \
        innodb_buffer_pool_in_core_dump
        innodb_buffer_pool_load_abort innodb_buffer_pool_load_now innodb_buffer_pool_size \
        innodb_buffer_pool_size_auto_min
        innodb_change_buffer_max_size innodb_change_buffering innodb_checksum_algorithm innodb_cmp_per_index_enabled
        innodb_compression_failure_threshold_pct innodb_compression_level innodb_compression_pad_pct_max \
        innodb_data_file_buffering
        innodb_data_file_write_through innodb_deadlock_detect innodb_deadlock_report innodb_defragment \
        innodb_defragment_fill_factor
        innodb_defragment_fill_factor_n_recs innodb_defragment_frequency innodb_defragment_n_pages \
        innodb_defragment_stats_accuracy
        innodb_disable_sort_file_cache innodb_encryption_rotate_key_age innodb_encryption_rotation_iops \
        innodb_encryption_threads
        innodb_fast_shutdown innodb_fill_factor innodb_flush_log_at_timeout innodb_flush_neighbors innodb_flush_sync \
        innodb_flushing_avg_loops
        innodb_ft_aux_table innodb_ft_cache_size innodb_ft_enable_diag_print innodb_ft_num_word_optimize \
        innodb_ft_result_cache_limit
        innodb_ft_total_cache_size innodb_immediate_scrub_data_uncompressed innodb_index_shrink \
        innodb_instant_alter_column_allowed
        innodb_io_capacity innodb_io_capacity_max innodb_log_checkpoint_now innodb_log_file_buffering \
        innodb_log_file_size
        innodb_log_file_write_through innodb_log_spin_wait_delay innodb_lru_flush_size innodb_lru_scan_depth \
        innodb_max_dirty_pages_pct
        innodb_max_dirty_pages_pct_lwm innodb_max_purge_lag innodb_max_purge_lag_delay innodb_max_purge_lag_wait \
        innodb_max_undo_log_size
        innodb_monitor_disable innodb_monitor_enable innodb_monitor_reset innodb_monitor_reset_all \
        innodb_old_blocks_pct innodb_old_blocks_time
        innodb_online_alter_log_max_size innodb_optimize_fulltext_only innodb_prefix_index_cluster_optimization \
        innodb_print_all_deadlocks
        innodb_purge_batch_size innodb_purge_rseg_truncate_frequency innodb_purge_threads innodb_random_read_ahead \
        innodb_read_ahead_threshold
        innodb_read_io_threads innodb_spin_wait_delay innodb_stats_auto_recalc innodb_stats_include_delete_marked \
        innodb_stats_method
        innodb_stats_modified_counter innodb_stats_on_metadata innodb_stats_persistent_sample_pages \
        innodb_stats_traditional
        innodb_stats_transient_sample_pages innodb_status_output innodb_status_output_locks innodb_sync_spin_loops
        innodb_truncate_temporary_tablespace_now innodb_undo_log_truncate innodb_write_io_threads key_buffer_size \
        key_cache_age_threshold
        key_cache_block_size key_cache_division_limit key_cache_file_hash_size key_cache_segments max_binlog_cache_size
        max_binlog_stmt_cache_size max_connect_errors max_connections max_password_errors max_prepared_stmt_count \
        max_tmp_total_space_usage
        max_write_lock_count mhnsw_max_cache_size myisam_data_pointer_size myisam_max_sort_file_size myisam_use_mmap \
        query_cache_limit
        query_cache_min_res_unit query_cache_size read_binlog_speed_limit slow_launch_time stored_program_cache \
        sync_frm table_definition_cache
        table_open_cache tcp_keepalive_interval tcp_keepalive_probes tcp_keepalive_time thread_cache_size \
        thread_pool_dedicated_listener
        thread_pool_exact_stats thread_pool_idle_timeout thread_pool_max_threads thread_pool_oversubscribe \
        thread_pool_prio_kickup_timer
        thread_pool_size thread_pool_stall_limit userstat
        """.split(whereSeparator: \.isWhitespace)
    )
}
