// Implements queue_thread.h.

#include "server/net/transport/queue_thread.h"

#include <pthread.h>

#include <chrono>
#include <utility>

namespace rasputin::server {

QueueThread::QueueThread(const char* name) {
  thread_ = std::thread([this, name] {
    pthread_setname_np(pthread_self(), name);
    while (!stopping_) {
      queue_.Wait(std::chrono::hours(1));
      queue_.RunRound();
    }
  });
}

void QueueThread::Run(EventQueue::Task task) {
  queue_.Post(std::move(task));
  queue_.Interrupt();
}

void QueueThread::Stop() {
  stopping_ = true;
  queue_.Interrupt();
  if (thread_.joinable()) thread_.join();
}

}  // namespace rasputin::server
