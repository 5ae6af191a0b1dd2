// Tests what the library does to its process: the signals that it takes, and its work at the end.
// Each test is a program of its own, and so begins without gRPC.

#include <dirent.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "checks.h"

static const rasputin_bytes key = {"k", 1};
static const rasputin_stream stream = {"jobs", {"k", 1}};
static const rasputin_interval all;
static int warnings[2];

// On a busy machine, gRPC may add a thread with its caller's mask. A fault of ours shows each time.
static int succeeds_in_five_tries(void (*program)(void)) {
  for (int i = 0; i < 5; ++i) {
    const pid_t child = fork();
    if (child == 0) {
      // Any output fails the test.
      if (i < 4) CHECK(freopen("/dev/null", "w", stderr) != NULL);
      alarm(60);
      program();
      exit(0);
    }
    int status;
    if (waitpid(child, &status, 0) == child && status == 0) return 1;
  }
  return 0;
}

// Returns the warnings of the program's end.
static const char* run(void (*program)(void)) {
  static char text[1000];
  CHECK(pipe(warnings) == 0);
  const pid_t child = fork();
  if (child == 0) {
    alarm(60);
    program();
    exit(0);
  }
  close(warnings[1]);
  int status;
  CHECK(waitpid(child, &status, 0) == child && status == 0);
  memset(text, 0, sizeof text);
  CHECK(read(warnings[0], text, sizeof text - 1) >= 0);
  close(warnings[0]);
  return text;
}

static void pass_on(void* context, rasputin_severity severity, const char* line) {
  (void)context;
  (void)severity;
  if (strstr(line, "program ends") == NULL && strstr(line, "nobody has read") == NULL) return;
  CHECK(write(warnings[1], line, strlen(line)) > 0);
}

static rasputin_client* new_telling_client(int64_t timeout_ms) {
  rasputin_client* client;
  const rasputin_client_options options = {.timeout_ms = timeout_ms, .logger = pass_on};
  CHECK_OK(rasputin_client_new(dead_endpoint(), &options, &client));
  return client;
}

static rasputin_producer* send_record(rasputin_client* client) {
  rasputin_producer* producer;
  CHECK_OK(rasputin_producer_new(client, stream, NULL, &producer));
  CHECK_OK(rasputin_producer_send(producer, &(rasputin_record){.value = key}));
  return producer;
}

static void ignore_result(void* context, const rasputin_result* result) {
  (void)context;
  (void)result;
}

static rasputin_error* check_mask(void* context, char* buffer, size_t capacity, size_t* size) {
  (void)context;
  (void)buffer;
  (void)capacity;
  sigset_t mask;
  pthread_sigmask(SIG_BLOCK, NULL, &mask);
  CHECK(sigismember(&mask, SIGHUP) && !sigismember(&mask, SIGTERM));
  *size = 0;
  return NULL;
}

static void check_other_threads(void) {
  DIR* tasks = opendir("/proc/self/task");
  for (struct dirent* task; (task = readdir(tasks)) != NULL;) {
    const int thread = atoi(task->d_name);
    char text[300];
    snprintf(text, sizeof text, "/proc/self/task/%d/status", thread);
    FILE* file = thread == getpid() ? NULL : fopen(text, "r");
    if (file == NULL) continue;
    unsigned long long mask = 0;
    while (fgets(text, sizeof text, file) != NULL) sscanf(text, "SigBlk: %llx", &mask);
    // A thread that has just ended shows no mask, or cannot be read.
    CHECK((mask >> (SIGTERM - 1) & 1) || kill(thread, 0) != 0);
    fclose(file);
  }
  closedir(tasks);
}

static void take_a_signal_after(void (*first_use)(rasputin_client*)) {
  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, SIGHUP);
  pthread_sigmask(SIG_SETMASK, &signals, NULL);
  rasputin_client* client = new_client(200);
  first_use(client);
  const rasputin_put_options empty = {.allow_empty = true};
  CHECK_CODE(RASPUTIN_CODE_UNAVAILABLE,
             rasputin_object_put_from(client, "files", key, check_mask, NULL, &empty, NULL));
  check_mask(NULL, NULL, 0, &(size_t){0});
  check_other_threads();
  sigaddset(&signals, SIGTERM);
  pthread_sigmask(SIG_BLOCK, &signals, NULL);
  int taken;
  CHECK(kill(getpid(), SIGTERM) == 0 && sigwait(&signals, &taken) == 0 && taken == SIGTERM);
}

static void call(rasputin_client* client) {
  CHECK_CODE(RASPUTIN_CODE_UNAVAILABLE, rasputin_set(client, key, key, NULL, NULL));
}

static void start_threads(rasputin_client* client) {
  rasputin_pipeline* pipeline;
  CHECK_OK(rasputin_pipeline_new(client, NULL, &pipeline));
  CHECK_OK(rasputin_pipeline_get(pipeline, key, NULL, ignore_result, NULL));
  send_record(client);
}

static void subscribe(rasputin_client* client) {
  CHECK_CODE(RASPUTIN_CODE_UNAVAILABLE,
             rasputin_subscription_open(client, all, NULL, &(rasputin_subscription*){NULL}));
}

static void take_a_signal_after_a_call(void) { take_a_signal_after(call); }
static void take_a_signal_beside_workers(void) { take_a_signal_after(start_threads); }
static void take_a_signal_after_a_subscription(void) { take_a_signal_after(subscribe); }

static void leave_a_producer_open(void) { send_record(new_telling_client(50)); }

static void handle_the_failure(void) {
  rasputin_error_free(rasputin_producer_flush(send_record(new_telling_client(50))));
}

static void leave_an_error_unread(void) {
  rasputin_pipeline* pipeline;
  CHECK_OK(rasputin_pipeline_new(new_telling_client(50), NULL, &pipeline));
  CHECK_OK(rasputin_pipeline_set(pipeline, key, key, NULL, NULL, NULL));
}

static void end_a_child_beside_a_producer(void) {
  send_record(new_telling_client(RASPUTIN_FOREVER));
  const pid_t child = fork();
  if (child == 0) exit(0);
  int status;
  _exit(waitpid(child, &status, 0) != child || status != 0);
}

static void start_more_and_exit(void* pipeline, const rasputin_result* result) {
  (void)result;
  for (int i = 0; i < 2; ++i)
    CHECK_OK(rasputin_pipeline_set(pipeline, key, key, NULL, ignore_result, NULL));
  exit(0);
}

static void exit_in_a_callback(void) {
  rasputin_pipeline* pipeline;
  CHECK_OK(rasputin_pipeline_new(new_telling_client(50), NULL, &pipeline));
  CHECK_OK(rasputin_pipeline_get(pipeline, key, NULL, start_more_and_exit, pipeline));
  pause();
}

int main(void) {
  CHECK(succeeds_in_five_tries(take_a_signal_after_a_call));
  CHECK(succeeds_in_five_tries(take_a_signal_beside_workers));
  CHECK(succeeds_in_five_tries(take_a_signal_after_a_subscription));
  CHECK(strstr(run(leave_a_producer_open), " 1 records ") != NULL);
  CHECK(strstr(run(exit_in_a_callback), " 2 operations ") != NULL);
  CHECK(*run(handle_the_failure) == 0);
  CHECK(strstr(run(leave_an_error_unread), "nobody has read") != NULL);
  CHECK(*run(end_a_child_beside_a_producer) == 0);
}
