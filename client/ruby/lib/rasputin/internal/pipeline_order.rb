# frozen_string_literal: true

# This file lets a pipeline have one request for each key under way [L-38].

module Rasputin
  module Internal
    # A key has a line of waiting operations while it has a request under way, and a Failure once it
    # is barred. Only the engine's thread uses it.
    #
    # The slot of a key is a hash of about 62 bits with a secret seed, which is computed only once.
    # Two keys with one slot would keep their order, and never get each other's values.
    class PipelineOrder
      NOBODY = [].freeze
      # Beyond this many barred keys, all keys are barred.
      BARRED_MAX = 16_384

      # The block ends an operation that is not sent, and takes it with its outcome.
      def initialize(&settle)
        @settle = settle
        @lines = {}.compare_by_identity
        @succeeded_at = {}
        @barred = 0
        @bar_of_all = nil
      end

      # Removes the operations that must not be sent yet from the list, and refuses barred ones.
      def hold_back(operations)
        operations.select! do |operation|
          slot = operation.slot
          line = @bar_of_all || @lines[slot]
          line ? queue(operation, line) : @lines[slot] = NOBODY
        end
      end

      # Notes that an operation has ended. It returns the one to send next, or nil.
      def ended(operation, outcome, error)
        return withdraw(operation, error) if operation.held

        line = @lines.delete(operation.slot)
        end_turn(operation, line, outcome, error) if error || !NOBODY.equal?(line)
      end

      # Lets the timeout of a held operation count from the last success of its key, so that a busy
      # key does not time out while it advances.
      def renew(operation)
        time = @succeeded_at[operation.slot]
        operation.renew(time) if time
      end

      private

      def end_turn(operation, line, outcome, error)
        slot = operation.slot
        earlier = @succeeded_at.delete(slot)
        operation.riders&.each { |rider| @settle.call(rider, error ? error.dup : outcome) }
        return fail_line(slot, line, error) if error && operation.write?
        return if line.empty?

        @succeeded_at[slot] = error ? earlier : Clock.now
        advance(slot, line).tap { |carrier| renew(carrier) }
      end

      def queue(operation, line)
        if line.is_a?(Failure)
          @settle.call(operation, line.to_error)
        else
          line = @lines[operation.slot] = [] if NOBODY.equal?(line)
          line << operation
          operation.held = true
        end
        false
      end

      # Gets that share a request were all started before it is sent, so each is linearizable. The
      # last one carries the others, because it has the latest deadline.
      def advance(slot, line)
        head = line.first
        count = head.write? ? 1 : line.index { !head.same_get?(_1) } || line.size
        *riders, carrier = line.shift(count)
        carrier.riders = riders
        carrier.held = false
        @lines[slot] = line
        carrier
      end

      # The time of an operation has run out while it waited or rode.
      def withdraw(operation, error)
        line = @lines[operation.slot]
        index = line.index(operation) or return
        line.delete_at(index)
        refuse(line.slice!(index..), error) if operation.write?
      end

      def fail_line(slot, line, error)
        bar(slot, error) if error.outcome_unknown?
        refuse(line, error)
      end

      def refuse(operations, cause)
        failure = Failure.unmet("the operation was not executed, because an earlier write of its " \
                                "key has failed; handle that error first: #{cause.message}")
        operations.each { |operation| @settle.call(operation, failure.to_error) }
        nil
      end

      def bar(slot, cause)
        @lines[slot] = Failure.unmet("the operation was not executed, because an earlier write " \
                                     "of its key has an unknown outcome; use a new pipeline: " \
                                     "#{cause.message}")
        return if (@barred += 1) <= BARRED_MAX

        @bar_of_all = Failure.unmet("the operation was not executed, because too many writes " \
                                    "have an unknown outcome; use a new pipeline: #{cause.message}")
      end
    end
  end
end
