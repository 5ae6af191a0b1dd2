# frozen_string_literal: true

# This file lets a burst of transactions commit some at a time [L-2].

module Rasputin
  module Internal
    # Thousands of calls at once would run out of time inside the gem, and their outcomes would be
    # unknown. The time of a commit begins when it has passed this gate. It is thread-safe.
    class CommitGate
      PLACES = 128

      # A call leaves its place after its first attempt, so that its repeats hold nobody up.
      class Place
        def initialize(gate)
          @gate = gate
          @came = Clock.now
        end

        # Tells whether the call is part of a burst, and so counts as queued [L-21].
        def queued? = @gate.crowded_at >= @came

        def leave = @gate.leave(self)
      end

      # The last time at which a call had to wait.
      attr_reader :crowded_at

      def initialize(places = PLACES)
        @crowded_at = -Float::INFINITY
        @places = places
        @lock = Mutex.new
        @inside = {}
        # Cancelling the scope wakes the waiter.
        @line = {}
      end

      # Yields a Place when one is free or the scope has ended. It fails after this many seconds.
      def pass(scope, seconds)
        place = Place.new(self)
        waiting = locked { enter(place, scope) }
        raise Failure.unsent.to_error if waiting&.pause(seconds)

        yield place
      ensure
        leave(place)
      end

      def leave(place)
        locked do
          @line.delete(place)
          next unless @inside.delete(place) && !@line.empty?

          following, waiting = @line.shift
          @inside[following] = true
          waiting.cancel
        end
      end

      private

      def locked(&block) = Thread.handle_interrupt(Workers::DEFERRED) { @lock.synchronize(&block) }

      def enter(place, scope)
        if @inside.size >= @places
          @crowded_at = Clock.now
          return @line[place] = scope.child
        end
        @inside[place] = true
        nil
      end
    end
  end
end
