# frozen_string_literal: true

# This file stores how far the program has come in the batches of a named subscriber [L-45].

module Rasputin
  module Internal
    # It belongs to one subscription. One thread reads batches, but any may acknowledge or close.
    class Receipts
      PAUSE = 1

      # It stands for one batch. The numbers begin with 1.
      Receipt = Struct.new(:receipts, :number, :position) do
        def acknowledge(timeout) = receipts.acknowledge(self, timeout)
      end

      def initialize(transport, fields, timeout)
        @transport = transport
        @fields = fields.slice(:collection, :name)
        @timeout = timeout
        @lock = Mutex.new
        @in_hand = @marked = Receipt.new(self, 0, nil)
        @stored = 0
        @sent_at = -Float::INFINITY
        @refusal = nil
        @closed = false
      end

      # Returns the receipt of the next batch.
      def issue(position) = @in_hand = Receipt.new(self, @in_hand.number + 1, position)

      # Follows the program's wish for another batch. After a refusal, it always raises that.
      def mark_processed(scope)
        mark(@in_hand)
        store_mark(scope) if !@refusal && Clock.now - @sent_at >= PAUSE
        raise @refusal.to_error if @refusal
      end

      def acknowledge(receipt, timeout)
        timeout = @transport.timeout(timeout.nil? ? @timeout : timeout)
        mark(receipt)
        store(receipt, @transport.attempts(timeout, write: true), nil)
      end

      # It raises nothing, because it may follow an error of the program. A killed thread must not
      # wait for a node.
      def close
        return if @closed || @refusal || Thread.current.status == "aborting"

        @closed = true
        store_mark(nil)
        return unless @refusal

        @transport.journal.log(:warn, "the subscriber #{@fields[:name]} could not store its " \
                                      "position, so its last batches will come again: " \
                                      "#{@refusal.code.upcase}: #{@refusal.message}")
      end

      private

      def mark(receipt) = @lock.synchronize { @marked = receipt if receipt.number > @marked.number }

      # Makes a single attempt, and keeps only a failure that no repeat would mend.
      def store_mark(scope)
        return if @marked.number <= @stored

        attempts = Attempts.new(@timeout, @transport.endpoints, write: false, once: true)
        store(@marked, attempts, scope)
      rescue Error
        failure = attempts&.last
        @refusal = failure if failure&.repeat == :no && !failure.closed?
      end

      def store(receipt, attempts, scope)
        rpc = Api::CHANGE[:acknowledge]
        request = rpc.encode({ **@fields, position: receipt.position })
        @sent_at = Clock.now
        @transport.run(attempts, scope) { |attempt| attempt.unary(rpc, request) }
        @lock.synchronize { @stored = [@stored, receipt.number].max }
      end
    end
  end
end
