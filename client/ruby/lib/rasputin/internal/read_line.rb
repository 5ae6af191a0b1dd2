# frozen_string_literal: true

# This file lets the reads of one run of a transaction make their calls one at a time [L-31].

module Rasputin
  module Internal
    # A get that another's call has served needs no turn, so its thread can start the next one while
    # a further call is under way. It is thread-safe.
    class ReadLine
      def initialize
        @lock = Mutex.new
        @freed = ConditionVariable.new
        @waiting = {}.compare_by_identity
        @busy = false
      end

      # Returns the keys of the gets that wait, each as a pair with its collection.
      def wanted = @lock.synchronize { @waiting.keys.flatten(1) }

      # Yields when no other block runs, unless the Proc says by then that the places are served.
      def take_turn(places = [], served = nil)
        own = false
        @lock.synchronize do
          @waiting[places] = true
          @freed.wait(@lock) until (needless = served&.call) || !@busy
          @busy = own = true unless needless
        ensure
          @waiting.delete(places)
        end
        yield if own
      ensure
        Thread.handle_interrupt(Workers::DEFERRED) { free } if own
      end

      private

      def free
        @lock.synchronize do
          @busy = false
          @freed.broadcast
        end
      end
    end
  end
end
