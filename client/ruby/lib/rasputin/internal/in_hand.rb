# frozen_string_literal: true

# This file notes which deliveries only a commit may confirm [L-16].

module Rasputin
  module Internal
    # The delivery that the program of one member works on. All clients of a process share these,
    # because another one may make the commit.
    class InHand
      ALL = ObjectSpace::WeakMap.new
      private_constant :ALL

      class << self
        # Takes the fields of a position, which may be a copy of that of a delivery.
        def note_given(fields) = all.each { _1.note_given(claim_of(fields)) }

        # Runs a transaction, which an outage may end before it has got its position.
        def watching_outages
          began = Clock.now
          yield
        rescue UnavailableError, DeadlineExceededError, OverloadedError, ConflictError
          all.each { _1.note_outage(began) }
          raise
        end

        def claim_of(fields)
          [*fields.values_at(:collection, :stream, :group).map { _1.to_s.b },
           fields[:partition] || 0, fields[:claim]]
        end

        private

        # It is a copy, because other threads may make members meanwhile.
        def all = ALL.keys
      end

      def initialize
        @claim = @since = @given = nil
        ALL[self] = self
      end

      def hold(position)
        @claim = InHand.claim_of(position.to_h)
        @since = Clock.now
        @given = false
      end

      def given? = @given

      def note_given(claim)
        @given = true if claim == @claim
      end

      def note_outage(began)
        @given = true if @since && @since <= began
      end
    end
  end
end
