# frozen_string_literal: true

# This file is where the threads of users meet the thread of a pipeline.

module Rasputin
  module Internal
    # It bounds what has no result, and wakes both sides. It is thread-safe.
    class PipelineIntake
      OPERATIONS_MAX = 4096
      BYTES_MAX = 16 << 20

      attr_reader :unread

      def initialize
        @unread = UnreadErrors.new
        @lock = Mutex.new
        @to_users = ConditionVariable.new
        @to_engine = ConditionVariable.new
        @awaited = {}.compare_by_identity
        @open = {}.compare_by_identity
        @fresh = []
        @events = []
        @last_id = @bytes = @fresh_bytes = 0
        @shut = false
        @interrupted = nil
        @process = ThisProcess.mark
      end

      # The child of a fork has the pipeline's objects, but not its thread [L-4].
      def inherited? = @process != ThisProcess.mark

      # Tells whether the latest wait of this fiber was left by an interrupt.
      def interrupted? = @interrupted == Fiber.current

      # Only the last step makes the operation count, so an interrupt before it does no harm.
      def add(operation)
        Forks.refuse if inherited?
        @lock.synchronize do
          wait(nil) { @shut || room? } unless room?
          raise Failure.closed(sent: false).to_error if @shut

          @interrupted = nil
          @to_engine.signal if @fresh.empty?
          operation.id = @last_id += 1
          @fresh_bytes += operation.bytes
          @fresh << operation
        end
      end

      # Waits for a future, and tells whether it is done. Each waiter is woken by itself, because
      # with many threads, waking all of them for each response would cost more than the operations.
      def await(future, seconds)
        Forks.refuse if inherited?
        wake = ConditionVariable.new
        @lock.synchronize do
          @awaited[wake] = future
          wait(seconds, wake) { future.done? }
        ensure
          @awaited.delete(wake)
        end
      end

      def flush
        Forks.refuse if inherited?
        last = @last_id
        @lock.synchronize do
          wait(nil) { (oldest = @open.first&.last || @fresh.first).nil? || oldest.id > last }
        end
      end

      def shut
        @lock.synchronize do
          @shut = true
          @to_users.broadcast
        end
      end

      # Hands the engine a Proc that its thread will call.
      def post(&event)
        @lock.synchronize do
          @to_engine.signal
          @events << event
        end
      end

      # Wakes the engine when its scope is cancelled.
      def cancel = post { nil }

      # The engine waits here for new operations and events, and gets a list of each.
      def take(seconds)
        @lock.synchronize do
          Clock.await(@to_engine, @lock, seconds) { !@fresh.empty? || !@events.empty? }
          @fresh.each do |operation|
            @open[operation.id] = operation
            @bytes += operation.bytes
          end
          @fresh_bytes = 0
          [@fresh.slice!(0..), @events.slice!(0..)]
        end
      end

      # Returns those that the engine has taken and not removed.
      def open_operations = @lock.synchronize { @open.values }

      # Returns the futures of all operations that were not removed.
      def futures = @lock.synchronize { (@open.values + @fresh).map(&:future) }

      # Frees the room of operations whose futures are settled, and wakes those who wait.
      def remove(operations)
        @lock.synchronize do
          operations.each { |operation| @bytes -= operation.bytes if @open.delete(operation.id) }
          @awaited.each { |wake, future| wake.signal if future.done? }
          @to_users.broadcast
        end
      end

      private

      def room? = @open.size + @fresh.size < OPERATIONS_MAX && @bytes + @fresh_bytes < BYTES_MAX

      def wait(seconds, wake = @to_users, &)
        answer = Clock.await(wake, @lock, seconds, &)
      ensure
        @interrupted = (Fiber.current if answer.nil?)
      end
    end
  end
end
