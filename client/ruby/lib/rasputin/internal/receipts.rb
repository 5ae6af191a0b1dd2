# frozen_string_literal: true

# This file stores how far the program has come in the batches of a named subscriber [L-45].

module Rasputin
  module Internal
    # It belongs to one subscription. One thread reads batches, but any may acknowledge or close.
    class Receipts
      PAUSE = 1

      # It stands for one batch. The numbers begin with 1.
      Receipt = Struct.new(:receipts, :number, :position) do
        def acknowledge = receipts.acknowledge(self)
      end

      def initialize(transport, fields, timeout)
        @transport = transport
        @fields = fields.slice(:collection, :name)
        @timeout = timeout
        @lock = Mutex.new
        @marked = Receipt.new(self, 0, nil)
        # These number the last batch, the last with changes, and the last that the cluster has.
        @issued = @changed = @stored = 0
        @sent_at = Clock.now
        @refusal = nil
        @closed = false
      end

      # Returns the receipt of the next batch.
      def issue(position, changes)
        receipt = Receipt.new(self, @issued += 1, position)
        @changed = @issued unless changes.empty?
        mark(receipt) if @marked.number >= @changed
        receipt
      end

      # Tries once to store a mark that is due. After a refusal, it always raises that.
      def offer_mark(scope = nil)
        try_once(scope) if !@refusal && mark_left? && Clock.now - @sent_at >= PAUSE
        raise @refusal.to_error if @refusal
      end

      # Nothing would send a mark later once the subscription has ended, so that is stored at once.
      def acknowledge(receipt)
        mark(receipt)
        @closed && !@refusal ? store_mark : offer_mark
      end

      # It raises nothing, because it may follow an error of the program. A killed thread must not
      # wait for a node.
      def close
        return if @closed

        @closed = true
        store_mark unless @refusal || Thread.current.status == "aborting"
      rescue Error => e
        return if e.is_a?(ClosedError)

        @transport.journal.log(:warn, "the subscriber #{@fields[:name]} could not store its " \
                                      "position, so its last batches may come again: #{e.message}")
      end

      private

      def mark(receipt) = @lock.synchronize { @marked = receipt if receipt.number > @marked.number }

      def mark_left? = @marked.number > @stored

      def store_mark
        store(@marked, @transport.attempts(@timeout, write: true), nil) if mark_left?
      end

      # Keeps only a failure that no repeat would mend.
      def try_once(scope)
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
