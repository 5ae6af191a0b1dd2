# frozen_string_literal: true

# This file lets a pipeline have one request for each key under way [L-38].

module Rasputin
  module Internal
    # Each collection has a table. A key is in it with the operations that wait while it has a
    # request under way, or with a Failure once it is barred. Only the engine's thread uses it.
    class PipelineOrder
      NOBODY = [].freeze
      # Beyond so many bytes of barred keys, all keys are barred.
      BARRED_BYTES_MAX = 16 << 20
      BARRED_KEY_BYTES = 1024

      # The block ends an operation that is not sent, and takes it with its outcome.
      def initialize(&settle)
        @settle = settle
        @default = {}
        @tables = Hash.new { |tables, name| tables[name] = {} }
        @tables[""] = @tables["default"] = @default
        @barred_bytes = 0
        @bar_of_all = nil
      end

      # Removes the operations that must not be sent yet from the list, and refuses barred ones.
      def hold_back(operations)
        operations.select! do |operation|
          name = operation.fields[:collection]
          table = name ? @tables[name] : @default
          key = operation.fields[:key].freeze
          line = @bar_of_all || table[key]
          next queue(operation, table, line) if line

          table[key] = NOBODY
          operation.table = table
        end
      end

      # Notes that an operation has ended. It returns the one to send next, or nil.
      def ended(operation, outcome)
        table = operation.table or return withdraw(operation, outcome)
        key = operation.fields[:key]
        line = table.delete(key)
        return if line.empty? && !operation.riders && !outcome.is_a?(Error)

        operation.riders&.each { @settle.call(_1, outcome.is_a?(Error) ? outcome.dup : outcome) }
        return advance(table, key, line) unless operation.write? && outcome.is_a?(Error)

        bar(table, key, outcome) if outcome.outcome_unknown?
        refuse(line, outcome)
      end

      private

      def queue(operation, table, line)
        if line.is_a?(Failure)
          @settle.call(operation, line.to_error)
        else
          line = table[operation.fields[:key]] = [] if line.empty?
          line << operation
        end
        false
      end

      # Gets that share a request were all started before it is sent, so each is linearizable. The
      # last one carries the others, because it has the latest deadline.
      def advance(table, key, line)
        head = line.first or return
        count = head.write? ? 1 : line.index { !head.same_get?(_1) } || line.size
        *riders, carrier = line.shift(count)
        carrier.riders = riders unless riders.empty?
        carrier.table = table
        table[key] = line
        carrier
      end

      # The time of an operation has run out while it waited.
      def withdraw(operation, error)
        line = @tables[operation.fields[:collection] || ""][operation.fields[:key]]
        index = line.index(operation) if line.is_a?(Array)
        return unless index

        line.delete_at(index)
        refuse(line.slice!(index..), error) if operation.write?
      end

      def refuse(operations, cause)
        failure = Failure.unmet("the operation was not executed, because an earlier write of its " \
                                "key has failed; handle that error first: #{cause.message}")
        operations.each { |operation| @settle.call(operation, failure.to_error) }
        nil
      end

      def bar(table, key, cause)
        table[key] = Failure.unmet("the operation was not executed, because an earlier write of " \
                                   "its key has an unknown outcome; use a new pipeline: " \
                                   "#{cause.message}")
        return if (@barred_bytes += BARRED_KEY_BYTES + key.bytesize) <= BARRED_BYTES_MAX

        @bar_of_all = Failure.unmet("the operation was not executed, because too many writes " \
                                    "have an unknown outcome; use a new pipeline: #{cause.message}")
      end
    end
  end
end
