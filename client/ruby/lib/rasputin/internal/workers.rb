# frozen_string_literal: true

# This file keeps the threads that wait inside gRPC's C extension.

module Rasputin
  module Internal
    # An interrupt that reaches a thread in Call#run_batch of the gem abandons an operation that
    # gRPC still owns. The call goes on, and freeing it can crash the process. A mask would not
    # help the main thread, where handlers of signals raise all the same. So these threads
    # enter run_batch, with all interrupts deferred, and others wait in Ruby or under the Lookout.
    #
    # At its end a process kills all threads. Those that wait cancel their calls, which lets the
    # workers return and die. It is thread-safe.
    class Workers
      IDLE_SECONDS = 10
      DEFERRED = { ::Object => :never }.freeze
      IMMEDIATE = { ::Object => :immediate }.freeze

      attr_reader :lookout

      def initialize
        @lookout = Lookout.new
        @lock = Mutex.new
        @wake = ConditionVariable.new
        @jobs = []
        @threads = []
        @idle = 0
        @closed = false
        @process = ThisProcess.mark
      end

      # The child of a fork must leave the calls of its parent alone [L-4].
      def inherited? = @process != ThisProcess.mark

      # Runs the block in another thread, and never lets it wait for one. It must not raise.
      def run(&job)
        @lock.synchronize do
          @jobs << job
          @jobs.size > @idle ? add_thread : @wake.signal
        end
      end

      # The calls must have been cancelled before.
      def close
        threads = @lock.synchronize do
          @closed = true
          @wake.broadcast
          @threads.dup
        end
        threads.each { |thread| thread.join(1) }
      end

      private

      # A thread inherits the mask of its maker.
      def add_thread
        @threads.select!(&:alive?)
        Thread.handle_interrupt(DEFERRED) { @threads << Thread.new { work } }
      end

      def work
        Thread.current.name = "rasputin-call"
        while (job = take)
          job.call
        end
      end

      def take
        @lock.synchronize do
          idle if @jobs.empty?
          @jobs.shift
        end
      end

      def idle
        @idle += 1
        Thread.handle_interrupt(IMMEDIATE) do
          Clock.await(@wake, @lock, IDLE_SECONDS) { @closed || !@jobs.empty? }
        end
      ensure
        @idle -= 1
      end
    end
  end
end
