// Tests that wrong arguments give errors, and neither end the program nor reach the network.

#include "checks.h"

static const rasputin_bytes key = {"k", 1};
static const rasputin_stream stream = {"events", {"s", 1}};
static const rasputin_interval all;
static rasputin_client* client;

static void never_called(void* context, const rasputin_result* result) {
  (void)context;
  CHECK(result == NULL);
}

static void null_handles_and_places_are_refused(void) {
  rasputin_result stale;
  rasputin_result* result = &stale;
  CHECK_REFUSED(rasputin_get(NULL, key, NULL, &result));
  CHECK(result == NULL);
  CHECK_REFUSED(rasputin_client_new(NULL, NULL, &(rasputin_client*){NULL}));
  CHECK_REFUSED(rasputin_client_new("node1", NULL, NULL));
  CHECK_REFUSED(rasputin_get(client, key, NULL, NULL));
  CHECK_REFUSED(rasputin_set(client, key, rasputin_text(NULL), NULL, NULL));
  CHECK_REFUSED(rasputin_compare_and_set(client, key, key, rasputin_if_absent(), NULL, NULL));
  CHECK_REFUSED(rasputin_scan_open(NULL, all, NULL, &(rasputin_scan*){NULL}));
  CHECK_REFUSED(rasputin_scan_next(NULL, &(const rasputin_entry*){NULL}));
  CHECK_REFUSED(rasputin_commit(client, NULL, NULL, &(rasputin_commit_result*){NULL}));
  CHECK_REFUSED(rasputin_transact(client, NULL, NULL, NULL, NULL));
  CHECK_REFUSED(rasputin_pipeline_get(NULL, key, NULL, never_called, NULL));
  CHECK_REFUSED(rasputin_pipeline_flush(NULL));
  CHECK_REFUSED(rasputin_lease_revoke(NULL, NULL));
  CHECK_REFUSED(rasputin_lease_wait_for_loss(NULL, 0));
  CHECK_REFUSED(rasputin_lock_acquire(client, key, 0, NULL, NULL));
  CHECK_REFUSED(rasputin_lock_wait_for_loss(NULL, 0));
  CHECK_REFUSED(rasputin_lock_release(NULL, NULL));
  CHECK_REFUSED(rasputin_cache_get(NULL, key, &(rasputin_rows*){NULL}));
  CHECK_REFUSED(rasputin_cache_await(NULL, 1, 0));
  CHECK_REFUSED(rasputin_producer_send(NULL, NULL));
  CHECK_REFUSED(rasputin_member_close(NULL));
  CHECK_REFUSED(rasputin_log_set_position(client, NULL, NULL, &(rasputin_group_result){0}));
  CHECK_REFUSED(rasputin_object_put_from(client, "files", key, NULL, NULL, NULL, NULL));
  CHECK_REFUSED(rasputin_object_get(client, "files", key, NULL, NULL));
}

static void freeing_null_does_nothing(void) {
  rasputin_error_free(NULL);
  rasputin_cancel(NULL);
  rasputin_cancellation_free(NULL);
  rasputin_client_free(NULL);
  rasputin_result_free(NULL);
  rasputin_batch_result_free(NULL);
  rasputin_scan_free(NULL);
  rasputin_pipeline_free(NULL);
  rasputin_lease_free(NULL);
  rasputin_lock_free(NULL);
  rasputin_cache_free(NULL);
  rasputin_producer_free(NULL);
  rasputin_member_free(NULL);
  rasputin_object_info_free(NULL);
}

static void impossible_sizes_are_refused_before_copying(void) {
  CHECK_REFUSED(rasputin_set(client, key, rasputin_data(NULL, 5), NULL, NULL));
  CHECK_REFUSED(rasputin_set(client, key, rasputin_data("v", SIZE_MAX), NULL, NULL));
  CHECK_REFUSED(rasputin_set(client, rasputin_data(NULL, 0), key, NULL, NULL));
  CHECK_REFUSED(rasputin_batch(client, NULL, 1, NULL, &(rasputin_batch_result*){NULL}));
  const rasputin_record record = {.value = key};
  CHECK_REFUSED(rasputin_log_append(client, stream, &record, SIZE_MAX, NULL, NULL));
  CHECK_REFUSED(rasputin_object_put(client, "files", key, rasputin_data(NULL, 5), NULL, NULL));
}

static void lists_count_towards_the_size_of_a_request(void) {
  static const int32_t buckets[1 << 20];
  static const uint64_t counts[1 << 20];
  rasputin_cell cells[17];
  for (int i = 0; i < 17; ++i) {
    cells[i] = (rasputin_cell){
        .metric = key,
        .histogram = {.buckets = buckets, .counts = counts, .bucket_count = 1 << 20}};
  }
  rasputin_error* error = rasputin_timeseries_record(client, "metrics", cells, 17, NULL, NULL);
  CHECK(error != NULL && strstr(error->message, "the request has at least") != NULL);
  rasputin_error_free(error);
}

static void an_empty_path_does_not_switch_security_off(void) {
  rasputin_client* none;
  const rasputin_client_options folder = {.certs_dir = ""};
  CHECK_REFUSED(rasputin_client_new(dead_endpoint(), &folder, &none));
  const rasputin_client_options token = {.certs_dir = "certs", .token_file = ""};
  CHECK_REFUSED(rasputin_client_new(dead_endpoint(), &token, &none));
}

static void a_tag_with_other_characters_is_refused(void) {
  rasputin_client* none;
  const rasputin_client_options options = {.tag = "two words"};
  CHECK_REFUSED(rasputin_client_new(dead_endpoint(), &options, &none));
}

static void fields_that_a_call_would_ignore_are_refused(void) {
  rasputin_batch_result* results;
  const rasputin_operation set = {.kind = RASPUTIN_SET, .key = key, .condition.version = 7};
  CHECK_REFUSED(rasputin_batch(client, &set, 1, NULL, &results));
  const rasputin_operation removal = {.kind = RASPUTIN_DELETE, .key = key, .value = key};
  CHECK_REFUSED(rasputin_batch(client, &removal, 1, NULL, &results));
  const rasputin_put_options put = {.condition.version = 7};
  CHECK_REFUSED(rasputin_object_put(client, "files", key, key, &put, &(rasputin_object_result){0}));
  const rasputin_object_options part = {.length = 10};
  CHECK_REFUSED(rasputin_object_stat(client, "files", key, &part, &(rasputin_object_info*){NULL}));
  CHECK_REFUSED(
      rasputin_object_list_open(client, "files", key, &part, &(rasputin_object_list*){NULL}));
}

static void conditions_are_never_dropped(void) {
  rasputin_write_options options = {.lease = rasputin_some(0)};
  CHECK_REFUSED(rasputin_set(client, key, key, &options, NULL));
  rasputin_result* result;
  CHECK_REFUSED(
      rasputin_compare_and_set(client, key, key, rasputin_if_absent(), &options, &result));
  CHECK_REFUSED(rasputin_compare_and_set(client, key, key, rasputin_if_version(0), NULL, &result));
  CHECK_REFUSED(rasputin_compare_and_set(client, key, key, rasputin_if_present(), NULL, &result));
  const rasputin_operation set = {
      .kind = RASPUTIN_SET, .key = key, .condition = rasputin_if_absent()};
  CHECK_REFUSED(rasputin_batch(client, &set, 1, NULL, &(rasputin_batch_result*){NULL}));
  const rasputin_operation swap = {.kind = RASPUTIN_COMPARE_AND_SET,
                                   .key = key,
                                   .condition = rasputin_if_absent(),
                                   .lease = rasputin_some(7)};
  CHECK_REFUSED(rasputin_batch(client, &swap, 1, NULL, &(rasputin_batch_result*){NULL}));
  const rasputin_comparison no_lock = rasputin_lock_guard(NULL);
  const rasputin_commit_request guarded = {.comparisons = &no_lock, .comparison_count = 1};
  CHECK_REFUSED(rasputin_commit(client, &guarded, NULL, &(rasputin_commit_result*){NULL}));
  CHECK_REFUSED(rasputin_election_campaign(
      client, key, key, 0, &(rasputin_lock_options){.holder = key}, &(rasputin_lock*){NULL}));
  rasputin_object_result done;
  CHECK_REFUSED(rasputin_object_delete(client, "files", key, rasputin_some(0), NULL, &done));
  const rasputin_put_options put = {.condition = rasputin_if_value(key)};
  CHECK_REFUSED(rasputin_object_put(client, "files", key, key, &put, &done));
}

static void fields_of_a_later_version_are_refused(void) {
  CHECK_REFUSED(rasputin_delete(client, key, &(rasputin_write_options){.reserved[1] = 1}, NULL));
  CHECK_REFUSED(rasputin_lease_revoke_id(client, 7, &(rasputin_call_options){.reserved[0] = 1}));
}

static void negative_times_are_refused(void) {
  CHECK_REFUSED(
      rasputin_delete(client, key, &(rasputin_write_options){.call.timeout_ms = -1}, NULL));
  CHECK_REFUSED(
      rasputin_set(client, key, key, &(rasputin_write_options){.expires_after_ms = -1}, NULL));
  CHECK_REFUSED(rasputin_lease_grant(client, INT64_MIN, NULL, &(rasputin_lease*){NULL}));
  CHECK_REFUSED(rasputin_wait_for_change(client, key, -1, NULL, &(rasputin_wait_result){0}));
}

static void text_must_be_utf8(void) {
  CHECK_REFUSED(rasputin_collection_drop(client, "\xff", NULL));
  CHECK_REFUSED(rasputin_log_join(client, stream, rasputin_text("\xc3"), 7, NULL));
  const rasputin_pair label = {key, {"\xff", 1}};
  const rasputin_cell cell = {.metric = key, .labels = &label, .label_count = 1};
  CHECK_REFUSED(rasputin_timeseries_record(client, "metrics", &cell, 1, NULL, NULL));
}

static void adds_appends_and_settings_drop_no_field(void) {
  CHECK_REFUSED(rasputin_add(client, key, 1, &(rasputin_write_options){.lease.value = 7}, NULL));
  const rasputin_operation wrong[] = {{.kind = RASPUTIN_ADD, .key = key, .value = key},
                                      {.kind = RASPUTIN_SET, .key = key, .amount = 1}};
  const rasputin_commit_append far = {.stream = stream, .partition.value = 1ull << 32};
  const rasputin_commit_request commits[] = {{.operations = &wrong[0], .operation_count = 1},
                                             {.operations = &wrong[1], .operation_count = 1},
                                             {.appends = &far, .append_count = 1},
                                             {.append_count = 1}};
  for (size_t i = 0; i < sizeof commits / sizeof *commits; ++i) {
    CHECK_REFUSED(rasputin_commit(client, &commits[i], NULL, &(rasputin_commit_result*){NULL}));
  }
  const rasputin_operation add = {.kind = RASPUTIN_ADD, .key = key, .amount = 1};
  CHECK_REFUSED(rasputin_batch(client, &add, 1, NULL, &(rasputin_batch_result*){NULL}));
  const rasputin_collection_settings settings[] = {
      {.partitions = 3}, {.retention_ms = -1}, {.level_count = 1}, {.reserved[0] = 1}};
  for (size_t i = 0; i < sizeof settings / sizeof *settings; ++i) {
    const rasputin_collection_options options = {.partitions = 2, .settings = &settings[i]};
    CHECK_REFUSED(rasputin_collection_create(client, "c", RASPUTIN_COLLECTION_LOG, &options));
  }
  CHECK_REFUSED(rasputin_collection_update(client, "c", NULL, NULL, NULL));
}

static void a_read_begins_in_one_way(void) {
  const rasputin_read_options options = {.from_offset = rasputin_some(0), .from_end = true};
  CHECK_REFUSED(rasputin_log_reader_open(client, stream, &options, &(rasputin_log_reader*){NULL}));
}

static void a_pipeline_refuses_without_calling_back(void) {
  rasputin_pipeline* pipeline;
  CHECK_OK(rasputin_pipeline_new(client, NULL, &pipeline));
  const rasputin_get_options options = {.call.timeout_ms = 5};
  CHECK_REFUSED(rasputin_pipeline_get(pipeline, key, &options, never_called, NULL));
  rasputin_pipeline_free(pipeline);
}

static rasputin_error* write_badly(void* failure, rasputin_transaction* transaction) {
  rasputin_transaction_set(transaction, key, key, NULL);
  rasputin_transaction_delete(transaction, NULL, rasputin_text(""));
  return failure;
}

static void a_transaction_fails_with_its_own_error_or_its_bad_write(void) {
  CHECK_REFUSED(rasputin_transact(client, write_badly, NULL, NULL, NULL));
  rasputin_error* own = rasputin_error_new(RASPUTIN_CODE_NOT_FOUND, "no such account");
  CHECK(rasputin_transact(client, write_badly, own, NULL, NULL) == own && own->from_program);
  rasputin_error_free(own);
}

static rasputin_error* write_with(void* options, rasputin_transaction* transaction) {
  rasputin_transaction_set(transaction, key, key, options);
  return NULL;
}

static void idempotency_keys_and_kept_expiries_are_never_dropped(void) {
  rasputin_write_options named = {.idempotency_key = "order-7"};
  CHECK_REFUSED(rasputin_transact(client, write_with, &named, NULL, NULL));
  CHECK_REFUSED(rasputin_delete_interval(client, rasputin_prefix(key), &named, NULL));
  rasputin_transact_options reading = {.idempotency_key = "order-7", .read_only = true};
  CHECK_REFUSED(rasputin_transact_with(client, write_with, NULL, &reading, NULL));
  named.idempotency_key = "";
  CHECK_REFUSED(rasputin_set(client, key, key, &named, NULL));
  named.idempotency_key = "\xff";
  CHECK_REFUSED(rasputin_add(client, key, 1, &named, NULL));
  CHECK_REFUSED(rasputin_delete(client, key, &(rasputin_write_options){.keep_expiry = 1}, NULL));
  const rasputin_operation get = {.kind = RASPUTIN_GET, .key = key, .keep_expiry = 1};
  CHECK_REFUSED(rasputin_batch(client, &get, 1, NULL, &(rasputin_batch_result*){NULL}));
}

static rasputin_error* get_many_without_room(void* unused, rasputin_transaction* transaction) {
  (void)unused;
  return rasputin_transaction_get_many(transaction, NULL, &key, 1, NULL);
}

static void an_empty_position_name_or_bound_does_not_count_as_none(void) {
  const rasputin_interval keys = rasputin_prefix(key);
  const rasputin_subscription_options starts[] = {{.after_position = ""}, {.name = ""}};
  rasputin_subscription* subscription;
  for (size_t i = 0; i < 2; ++i) {
    CHECK_REFUSED(rasputin_subscription_open(client, keys, &starts[i], &subscription));
  }
  const rasputin_subscriber_options empty = {.after_position = ""};
  CHECK_REFUSED(rasputin_subscriber_create(client, "name", keys, &empty, NULL));
  CHECK_REFUSED(rasputin_subscriber_create(client, NULL, keys, NULL, NULL));
  CHECK_REFUSED(rasputin_subscriber_remove(client, NULL, "", NULL, NULL));
  CHECK_REFUSED(rasputin_subscription_acknowledge(NULL, "receipt"));
  CHECK(rasputin_log_reader_position(NULL) == NULL);
  const rasputin_bytes unset = {"", 0};
  const rasputin_interval deleted[] = {{.prefix = unset, .start = key},
                                       {.start = key, .end = unset}};
  for (size_t i = 0; i < 2; ++i) {
    CHECK_REFUSED(rasputin_delete_interval(client, deleted[i], NULL, NULL));
  }
}

static void many_gets_need_room_for_their_values(void) {
  CHECK_REFUSED(rasputin_transact(client, get_many_without_room, NULL, NULL, NULL));
}

static rasputin_error* overflow(void* unused, char* buffer, size_t capacity, size_t* size) {
  *buffer = 0;
  *size = capacity + 1;
  return unused;
}

static void a_source_cannot_claim_more_than_its_room(void) {
  CHECK_REFUSED(rasputin_object_put_from(client, "files", key, overflow, NULL, NULL, NULL));
}

static void codes_and_reasons_have_names(void) {
  CHECK(strcmp(rasputin_code_name(RASPUTIN_CODE_UNAUTHENTICATED), "UNAUTHENTICATED") == 0);
  CHECK(strcmp(rasputin_code_name((rasputin_code)-1), "UNKNOWN") == 0);
  CHECK(strcmp(rasputin_reason_name(RASPUTIN_REASON_HISTORY_GONE), "HISTORY_GONE") == 0);
  CHECK(strcmp(rasputin_reason_name((rasputin_reason)31), "") == 0);
}

int main(void) {
  client = new_client(0);
  null_handles_and_places_are_refused();
  freeing_null_does_nothing();
  impossible_sizes_are_refused_before_copying();
  lists_count_towards_the_size_of_a_request();
  an_empty_path_does_not_switch_security_off();
  a_tag_with_other_characters_is_refused();
  fields_that_a_call_would_ignore_are_refused();
  conditions_are_never_dropped();
  fields_of_a_later_version_are_refused();
  negative_times_are_refused();
  text_must_be_utf8();
  adds_appends_and_settings_drop_no_field();
  a_read_begins_in_one_way();
  a_pipeline_refuses_without_calling_back();
  a_transaction_fails_with_its_own_error_or_its_bad_write();
  idempotency_keys_and_kept_expiries_are_never_dropped();
  an_empty_position_name_or_bound_does_not_count_as_none();
  many_gets_need_room_for_their_values();
  a_source_cannot_claim_more_than_its_room();
  codes_and_reasons_have_names();
  rasputin_client_free(client);
}
