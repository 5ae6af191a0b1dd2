# frozen_string_literal: true

# This file lets a thread wait inside gRPC's C extension by itself, and still be interrupted.

module Rasputin
  module Internal
    # Handing a single call to one of the Workers doubles its cost. So where it is safe, the calling
    # thread defers its interrupts instead, and the lookout cancels its call if one is pending. The
    # lookout has a thread only while there are such calls. It is thread-safe.
    class Lookout
      EVERY = 0.02

      # Handlers of signals raise in the main thread whatever it defers, and a scheduler of fibers
      # must not be blocked. An interrupt that is pending already is one that the user has deferred.
      def self.applies?
        Thread.current != Thread.main && Fiber.scheduler.nil? && !Thread.pending_interrupt?
      end

      def initialize
        @lock = Mutex.new
        @threads = {}.compare_by_identity
        @task = nil
      end

      # Runs the block, which must return soon after the call is cancelled.
      def watch(call)
        Thread.handle_interrupt(Workers::DEFERRED) do
          @lock.synchronize do
            @threads[call] = Thread.current
            @task ||= Task.new("lookout") { patrol }
          end
          yield
        ensure
          @lock.synchronize { @threads.delete(call) }
        end
      end

      private

      # The end of the process kills this thread, and then waits for those that it has watched.
      def patrol
        while (threads = next_round)
          threads.each { |call, thread| call.cancel if thread.pending_interrupt? }
        end
        finished = true
      ensure
        give_up unless finished
      end

      def give_up
        calls = @lock.synchronize do
          @task = nil
          @threads.keys
        end
        calls.each(&:cancel)
      end

      def next_round
        sleep EVERY
        @lock.synchronize { @threads.empty? ? @task = nil : @threads.to_a }
      end
    end
  end
end
