# frozen_string_literal: true

# This file lets the gets of many busy threads share one pipeline.

module Rasputin
  module Internal
    # A gRPC call of its own costs a get several times as much as a place in a pipeline, which keeps
    # the same rules for timeouts and repeats. The pipeline is opened only for a lasting crowd, and
    # is cancelled when no get is under way, so an idle client holds no stream. It is thread-safe.
    #
    # Each get has a request of its own, so it is as linearizable as a single call, and never waits
    # for another. Only its caller gets its error, because the pipeline is not enlisted.
    class Crowd
      # A get is crowded if this many are under way, and a crowd lasts after this many crowded gets.
      GETS_MIN = 16
      LASTING_GETS = 512

      def initialize(transport)
        @transport = transport
        @lock = Mutex.new
        @under_way = @crowded = 0
        @pipeline = nil
        @served = true
      end

      # Runs one get. The block takes the pipeline to use, or nil for a call of its own.
      def get
        entered = false
        pipeline = locked { enter.tap { entered = true } }
        yield pipeline
      rescue Error => e
        raise unless pipeline && e.code == :unimplemented

        # A proxy may pass single calls only.
        @served = false
        yield nil
      ensure
        locked { leave } if entered
      end

      private

      def locked(&block) = Thread.handle_interrupt(Workers::DEFERRED) { @lock.synchronize(&block) }

      def enter
        lasting = @served && @under_way >= GETS_MIN && @crowded >= LASTING_GETS
        @pipeline ||= Pipeline.new(@transport, @transport.timeout(nil), unordered: true) if lasting
        @under_way += 1
        @pipeline if lasting
      end

      def leave
        @crowded += 1 if @under_way > GETS_MIN
        return unless (@under_way -= 1).zero?

        @pipeline&.cancel
        @pipeline = nil
        @crowded = 0
      end
    end
  end
end
