# frozen_string_literal: true

# This file is where the threads of users meet the thread of a pipeline.

module Rasputin
  module Internal
    # It bounds what has no result, and wakes both sides. It is thread-safe.
    class PipelineIntake
      OPERATIONS_MAX = 4096
      BYTES_MAX = 16 << 20

      def initialize
        @lock = Mutex.new
        @to_users = ConditionVariable.new
        @to_engine = ConditionVariable.new
        @open = {}
        @mail = []
        @last_id = @bytes = 0
        @shut = false
        @interrupted = nil
        @pid = Process.pid
      end

      # The child of a fork has the pipeline's objects, but not its thread [L-4].
      def inherited? = @pid != Process.pid

      # Tells whether the latest wait of this fiber was left by an interrupt.
      def interrupted? = @interrupted == Fiber.current

      def add(operation)
        Forks.refuse if inherited?
        @lock.synchronize do
          wait(nil) { @shut || room? } unless room?
          raise Failure.closed(sent: false).to_error if @shut

          @interrupted = nil
          operation.admit(@last_id += 1)
          # An interrupt between these steps would leave an operation that never ends.
          Thread.handle_interrupt(Workers::DEFERRED) { enter(operation) }
        end
      end

      # Waits until the block is true, and tells whether it is.
      def await(seconds, &)
        Forks.refuse if inherited?
        @lock.synchronize { wait(seconds, &) }
      end

      def flush
        last = @last_id
        await(nil) { @open.empty? || @open.first.first > last }
      end

      def shut
        @lock.synchronize do
          @shut = true
          @to_users.broadcast
        end
      end

      # Hands the engine a Proc that its thread will call.
      def post(&event) = @lock.synchronize { deliver(event) }

      # Wakes the engine when its scope is cancelled.
      def cancel = post { nil }

      # The engine waits here for new operations and events.
      def take(seconds)
        @lock.synchronize do
          Clock.await(@to_engine, @lock, seconds) { !@mail.empty? }
          @mail.slice!(0..)
        end
      end

      def open_operations = @lock.synchronize { @open.values }

      # Frees the room of operations whose futures are settled, and wakes those who wait.
      def remove(operations)
        @lock.synchronize do
          operations.each { |operation| @bytes -= operation.bytes if @open.delete(operation.id) }
          @to_users.broadcast
        end
      end

      private

      def room? = @open.size < OPERATIONS_MAX && @bytes < BYTES_MAX

      def enter(operation)
        @open[operation.id] = operation
        @bytes += operation.bytes
        deliver(operation)
      end

      def deliver(item)
        @to_engine.signal if @mail.empty?
        @mail << item
      end

      def wait(seconds, &)
        answer = Clock.await(@to_users, @lock, seconds, &)
      ensure
        @interrupted = (Fiber.current if answer.nil?)
      end
    end
  end
end
