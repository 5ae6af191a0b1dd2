# frozen_string_literal: true

# This file keeps the errors that the program has not seen, until a call reports them [L-39].

module Rasputin
  module Internal
    # Each error has an owner, in whose attribute +mark+ this class keeps its state. Its memory is
    # bounded, and it is thread-safe.
    class UnreadErrors
      # Further errors are only counted, and one of them stands for all.
      KEPT_MAX = 4096
      Owner = Struct.new(:mark)

      # An unknown outcome comes before a refusal, which would suggest that nothing was written.
      def self.foremost(errors) = errors.find(&:outcome_unknown?) || errors.first

      def initialize
        @lock = Mutex.new
        @kept = {}.compare_by_identity
        @beyond = nil
        @count = @round = 0
      end

      def add(owner, error)
        locked do
          next if owner.mark

          owner.mark = @round
          @count += 1
          next @kept[owner] = error if @kept.size < KEPT_MAX

          @beyond = UnreadErrors.foremost([@beyond, error].compact)
        end
      end

      # Notes that the program has asked for the outcome, which may be still to come.
      def read(owner)
        locked do
          if owner.mark == @round
            @count -= 1
            @kept.delete(owner)
          end
          owner.mark = :read
        end
      end

      # Returns the first error with the number of the others, or nil, and forgets them all.
      def take
        locked do
          beyond = (@beyond if @count > @kept.size)
          first = UnreadErrors.foremost([*@kept.values, beyond].compact)
          further = @count - 1
          @kept.clear
          @beyond = nil
          @count = 0
          @round += 1
          next first unless further.positive?

          first.exception("#{first.message} (further unread errors: #{further})")
        end
      end

      private

      def locked(&block) = Thread.handle_interrupt(Workers::DEFERRED) { @lock.synchronize(&block) }
    end
  end
end
