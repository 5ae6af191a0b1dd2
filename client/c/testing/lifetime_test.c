// Tests closing, cancelling and forking, and that handles leave no threads and no memory behind.

#include <dirent.h>
#include <malloc.h>
#include <pthread.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

#include "checks.h"

static const rasputin_bytes key = {"k", 1};
static const rasputin_interval all;

static void check_cancelled(rasputin_error* error) {
  CHECK(error != NULL && error->cancelled);
  rasputin_error_free(error);
}

static void count_result(void* count, const rasputin_result* result) {
  CHECK(result->error != NULL);
  ++*(int*)count;
}

static int pipeline_threads(void) {
  int count = 0;
  DIR* tasks = opendir("/proc/self/task");
  for (struct dirent* task; (task = readdir(tasks)) != NULL;) {
    char path[300], name[20] = "";
    snprintf(path, sizeof path, "/proc/self/task/%s/comm", task->d_name);
    FILE* file = fopen(path, "r");
    if (file == NULL) continue;
    count += fgets(name, sizeof name, file) != NULL && strcmp(name, "pipeline\n") == 0;
    fclose(file);
  }
  closedir(tasks);
  return count;
}

static void* get_for_ever(void* client) {
  return rasputin_get(client, key, NULL, &(rasputin_result*){NULL});
}

static void* wait_for_batch(void* subscription) {
  return rasputin_subscription_next(subscription, &(const rasputin_change_batch*){NULL});
}

// The tests hold whether or not the thread has begun its call by then.
static pthread_t start(void* (*function)(void*), void* argument) {
  pthread_t thread;
  CHECK(pthread_create(&thread, NULL, function, argument) == 0);
  usleep(50000);
  return thread;
}

static rasputin_error* join(pthread_t thread) {
  void* error;
  pthread_join(thread, &error);
  return error;
}

static void closing_waits_for_pipelines_and_ends_calls_and_iterators(void) {
  rasputin_client* client = new_client(RASPUTIN_FOREVER);
  const rasputin_subscription_options resumed = {.after_version = 1};
  rasputin_subscription* subscription;
  CHECK_OK(rasputin_subscription_open(client, all, &resumed, &subscription));
  const rasputin_pipeline_options brief = {.call.timeout_ms = 300};
  rasputin_pipeline* pipeline;
  int results = 0;
  CHECK_OK(rasputin_pipeline_new(client, &brief, &pipeline));
  CHECK_OK(rasputin_pipeline_get(pipeline, key, NULL, NULL, NULL));
  CHECK_OK(rasputin_pipeline_set(pipeline, key, key, NULL, count_result, &results));
  const pthread_t getter = start(get_for_ever, client);
  const pthread_t subscriber = start(wait_for_batch, subscription);
  CHECK(pipeline_threads() == 1);

  CHECK_CODE(RASPUTIN_CODE_UNAVAILABLE, rasputin_client_finish(client));
  CHECK(results == 1);
  check_cancelled(join(getter));
  check_cancelled(join(subscriber));
  CHECK_CODE(RASPUTIN_CODE_CANCELLED, rasputin_set(client, key, key, NULL, NULL));
  rasputin_client_free(client);
  check_cancelled(wait_for_batch(subscription));
  check_cancelled(rasputin_pipeline_get(pipeline, key, NULL, count_result, &results));
  rasputin_subscription_free(subscription);
  rasputin_pipeline_free(pipeline);
  while (pipeline_threads() != 0) usleep(1000);  // The list of threads lags behind a join.
}

static void* lock_for_ever(void* client) {
  return rasputin_lock_acquire(client, key, RASPUTIN_FOREVER, NULL, &(rasputin_lock*){NULL});
}

static void* wait_for_delivery(void* member) {
  return rasputin_member_next(member, &(const rasputin_delivery*){NULL});
}

static void waiters_and_members_outlast_an_outage_but_not_their_client(void) {
  const rasputin_stream stream = {"jobs", key};
  rasputin_client* client = new_client(10);
  rasputin_member* member;
  rasputin_producer* producer;
  CHECK_OK(rasputin_member_open(client, stream, key, NULL, &member));
  CHECK_OK(rasputin_producer_new(client, stream, NULL, &producer));
  const pthread_t waiter = start(lock_for_ever, client);
  const pthread_t worker = start(wait_for_delivery, member);
  const rasputin_record record = {.value = key};
  CHECK_OK(rasputin_producer_send(producer, &record));
  rasputin_error* failure = rasputin_producer_flush(producer);
  CHECK(failure != NULL && !failure->outcome_unknown);
  CHECK_CODE((int)failure->code, rasputin_producer_send(producer, &record));
  rasputin_error_free(failure);

  rasputin_client_close(client);
  check_cancelled(join(waiter));
  check_cancelled(join(worker));
  rasputin_client_free(client);
  rasputin_member_free(member);
  rasputin_producer_free(producer);
}

static void a_cancellation_ends_only_its_own_calls(void) {
  rasputin_client* client = new_client(RASPUTIN_FOREVER);
  rasputin_cancellation* cancellation = rasputin_cancellation_new();
  const rasputin_subscription_options options = {.call.cancellation = cancellation,
                                                 .after_version = 1};
  rasputin_subscription* subscription;
  CHECK_OK(rasputin_subscription_open(client, all, &options, &subscription));
  const pthread_t subscriber = start(wait_for_batch, subscription);
  rasputin_cancel(cancellation);
  CHECK_CODE(RASPUTIN_CODE_CANCELLED, rasputin_lease_revoke_id(client, 7, &options.call));
  rasputin_cancellation_free(cancellation);
  check_cancelled(join(subscriber));
  const rasputin_call_options brief = {.timeout_ms = 50};
  CHECK_CODE(RASPUTIN_CODE_UNAVAILABLE,
             rasputin_lease_keep(client, 7, &brief, &(rasputin_lease*){NULL}));
  rasputin_subscription_free(subscription);
  rasputin_client_free(client);
}

static void flush_own_pipeline(void* pipeline, const rasputin_result* result) {
  CHECK(result->error->reason == RASPUTIN_REASON_STORE_UNREACHABLE);
  CHECK_CODE(RASPUTIN_CODE_FAILED_PRECONDITION, rasputin_pipeline_flush(pipeline));
  rasputin_pipeline_free(pipeline);
}

static void a_callback_cannot_wait_for_itself(void) {
  rasputin_client* client = new_client(50);
  rasputin_pipeline* pipeline;
  CHECK_OK(rasputin_pipeline_new(client, NULL, &pipeline));
  CHECK_OK(rasputin_pipeline_get(pipeline, key, NULL, flush_own_pipeline, pipeline));
  rasputin_pipeline_free(pipeline);
  rasputin_client_free(client);
}

static void the_child_of_a_fork_fails_at_once_and_can_free(void) {
  rasputin_client* client = new_client(RASPUTIN_FOREVER);
  rasputin_cancellation* cancellation = rasputin_cancellation_new();
  const rasputin_pipeline_options options = {.call.cancellation = cancellation};
  rasputin_pipeline* pipeline;
  int results = 0;
  CHECK_OK(rasputin_pipeline_new(client, &options, &pipeline));
  CHECK_OK(rasputin_pipeline_get(pipeline, key, NULL, count_result, &results));
  const pthread_t getter = start(get_for_ever, client);
  while (pipeline_threads() == 0) usleep(1000);
  const pid_t child = fork();
  if (child == 0) {
    CHECK_CODE(RASPUTIN_CODE_FAILED_PRECONDITION, get_for_ever(client));
    CHECK_CODE(RASPUTIN_CODE_FAILED_PRECONDITION, rasputin_pipeline_flush(pipeline));
    rasputin_pipeline_free(pipeline);
    rasputin_client_free(client);
    _exit(0);
  }
  int status;
  CHECK(waitpid(child, &status, 0) == child && status == 0);
  rasputin_cancel(cancellation);
  rasputin_cancellation_free(cancellation);
  rasputin_client_close(client);
  check_cancelled(join(getter));
  rasputin_client_free(client);
  rasputin_pipeline_free(pipeline);
}

static size_t allocated_bytes(void) {
#if __GLIBC_PREREQ(2, 33)
  return mallinfo2().uordblks;
#else
  return (size_t)mallinfo().uordblks;
#endif
}

static void handles_and_errors_leave_no_memory(void) {
  size_t before = 0;
  for (int i = 0; i < 600; ++i) {
    if (i == 100) before = allocated_bytes();
    rasputin_client* client = new_client(0);
    rasputin_cancellation* cancellation = rasputin_cancellation_new();
    const rasputin_scan_options options = {.call.cancellation = cancellation};
    rasputin_scan* scan;
    CHECK_OK(rasputin_scan_open(client, all, &options, &scan));
    rasputin_client_free(client);
    rasputin_cancellation_free(cancellation);
    check_cancelled(rasputin_scan_next(scan, &(const rasputin_entry*){NULL}));
    rasputin_scan_free(scan);
  }
  CHECK(allocated_bytes() < before + 8000);
}

int main(void) {
  handles_and_errors_leave_no_memory();
  closing_waits_for_pipelines_and_ends_calls_and_iterators();
  waiters_and_members_outlast_an_outage_but_not_their_client();
  a_cancellation_ends_only_its_own_calls();
  a_callback_cannot_wait_for_itself();
  the_child_of_a_fork_fails_at_once_and_can_free();
}
