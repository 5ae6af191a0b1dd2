# frozen_string_literal: true

# This file drives one gRPC call.

module Rasputin
  module Internal
    # One thread may read while another writes, and any thread may cancel. Whoever makes a Call
    # must cancel it in the end, which also frees it.
    class Call
      include GRPC::Core::CallOps

      # The deadline is in seconds from now, or nil.
      def initialize(channel, path, seconds, workers, scope)
        deadline = seconds ? Clock.wall + seconds : GRPC::Core::TimeConsts::INFINITE_FUTURE
        @core = channel.create_call(nil, nil, path, nil, deadline)
        @workers = workers
        @scope = scope
        @lock = Mutex.new
        @wake = ConditionVariable.new
        @running = 0
        @cancelled = @greeted = false
      end

      # Sends the only request, and returns the bytes of the only response or a Failure.
      def exchange(request, metadata)
        result = wait_for_end do
          batch(SEND_INITIAL_METADATA => metadata, SEND_MESSAGE => request,
                SEND_CLOSE_FROM_CLIENT => nil, RECV_INITIAL_METADATA => nil, RECV_MESSAGE => nil,
                RECV_STATUS_ON_CLIENT => nil)
        end
        return result if result.is_a?(Failure)

        failure_of(result) || result.message || Failure.broken
      end

      # Returns the bytes of the next response, nil after the last one, or a Failure. The first
      # read of a call sends its only request.
      def read(seconds, request = nil, metadata = nil)
        wait(seconds) do
          if request
            batch(SEND_INITIAL_METADATA => metadata, SEND_MESSAGE => request,
                  SEND_CLOSE_FROM_CLIENT => nil)
          end
          receive
        end
      end

      # Begins a call with many requests.
      def greet(metadata, seconds)
        result = wait(seconds) { batch(SEND_INITIAL_METADATA => metadata) }
        result if result.is_a?(Failure)
      end

      # Returns at once. A worker yields what #read would return.
      def read_later = start { yield receive }

      # Returns at once. A worker yields when the next request may be written. The reader learns
      # of any failure.
      def write_later(request) = start { yield batch(SEND_MESSAGE => request) }

      def cancelled? = @cancelled

      def certificate = @lock.synchronize { @core.peer_cert unless @cancelled }

      # Half of this would leave a worker in gRPC for ever, and the process could not end.
      def cancel
        Thread.handle_interrupt(Workers::DEFERRED) do
          next if @workers.inherited?

          @lock.synchronize do
            next if @cancelled

            @cancelled = true
            @running.zero? ? @core.close : @core.cancel
            @wake.broadcast
          end
          @scope.remove(self)
        end
      end

      private

      # The scope holds the call only from its first use on. Before that, an interrupt may lose the
      # call on the way to its owner, and then the garbage collector must be able to free it.
      def enlist
        @scope.add(self)
        @scope.remove(self) if @cancelled
      end

      def start(&)
        enlist
        @workers.run(&)
      end

      # If a deferred interrupt has cancelled the call but does not come, the attempt is repeated.
      def wait_for_end(&)
        return wait(nil, &) unless Lookout.applies?

        enlist
        result = @workers.lookout.watch(self, &)
        return result unless @cancelled

        @scope.cancelled? ? Failure.closed(sent: true) : Failure.interrupted
      end

      # Runs the block in a worker. Whatever ends the wait early ends the call too.
      def wait(seconds)
        done = false
        result = nil
        start do
          result = yield
          done = true
          @lock.synchronize { @wake.broadcast }
        end
        @lock.synchronize { Clock.await(@wake, @lock, seconds) { done || @cancelled } }
        return Failure.closed(sent: true) if @cancelled

        done ? result : Failure.silent
      ensure
        cancel unless done
      end

      def receive
        operations = { RECV_MESSAGE => nil }
        operations[RECV_INITIAL_METADATA] = nil unless @greeted
        @greeted = true
        batch(operations)&.message || failure_of(batch(RECV_STATUS_ON_CLIENT => nil))
      end

      def failure_of(result)
        return Failure.broken unless result

        Failure.of_status(result.status) unless result.status.code.zero?
      end

      # Returns nil if the batch fails. The core must not be freed while a batch runs.
      def batch(operations)
        return unless @lock.synchronize { !@cancelled && (@running += 1) }

        begin
          @core.run_batch(operations)
        rescue GRPC::Core::CallError, StandardError # The first is no StandardError.
          nil
        ensure
          @lock.synchronize { @core.close if (@running -= 1).zero? && @cancelled }
        end
      end
    end
  end
end
