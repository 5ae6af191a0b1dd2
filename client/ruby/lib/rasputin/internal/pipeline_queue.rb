# frozen_string_literal: true

# This file decides which operations of a pipeline go into the next message of one stream.

module Rasputin
  module Internal
    # Only the engine's thread uses it. Operations that are done are dropped when their turn comes.
    class PipelineQueue
      MESSAGE_OPERATIONS = 256
      MESSAGE_BYTES = 256 << 10

      def initialize(numbers)
        @fresh = []
        @again = []
        @numbers = numbers
      end

      def add(operations) = @fresh.concat(operations)

      def <<(operation) = @fresh << operation

      # Removes and returns the operations that were never sent.
      def drain = @fresh.slice!(0..)

      # Takes an operation that was sent before, and is due again at its own time.
      def add_again(operation) = @again << operation

      def ready?(now) = !@fresh.empty? || @again.any? { |operation| operation.due <= now }

      def drop_done = [@fresh, @again].each { |list| list.reject!(&:done?) }

      def short_message? = @fresh.size.between?(1, MESSAGE_OPERATIONS - 1)

      # Returns when the earliest repeat is due, or nil.
      def next_due = @again.map(&:due).min

      # Returns the operations of one message, perhaps none. An operation that has too little time
      # left is passed over, and ends at its deadline.
      def take(now)
        @message = []
        @bytes = 0
        @again.reject! { |one| one.due <= now && (!one.sendable?(now) || append(one)) }
        take_fresh(now)
        @message
      end

      private

      def append(operation)
        return false if @message.size >= MESSAGE_OPERATIONS
        return false if @bytes + operation.bytes > MESSAGE_BYTES && !@message.empty?

        @bytes += operation.bytes
        @message << operation
      end

      def take_fresh(now)
        @numbers.advance
        waiting = @fresh.index do |operation|
          next unless operation.sendable?(now)
          next !append(operation) if operation.kind == :get
          next true unless @numbers.room? && append(operation)

          @numbers.number(operation)
          false
        end
        @fresh.shift(waiting || @fresh.size)
      end
    end
  end
end
