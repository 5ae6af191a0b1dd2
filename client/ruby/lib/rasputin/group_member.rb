# frozen_string_literal: true

# This file defines a member of a group of readers [L-16].

module Rasputin
  # Gives the records of the member's share of the partitions. It waits through outages, and joins
  # again if its lease is lost. It is made by {LogCollection#member}. One thread reads at a time,
  # but any thread may call {#close}.
  #
  # Asking for a delivery marks the former one as processed. But if its position was given to a
  # commit or a transaction, only that moves the group, so the records come again if it fails. They
  # also do after a transaction that has met an outage. The delivery in hand comes again too, here
  # or at another member, unless its position was committed.
  class GroupMember
    include Enumerable

    # Only a poll stores the marks and shares the partitions, so it comes before older deliveries.
    POLL_AGAIN_SECONDS = 1
    private_constant :POLL_AGAIN_SECONDS

    # @api private
    def initialize(transport, fields, ttl, timeout, processing_timeout)
      @transport = transport
      @fields = fields
      @timeout = timeout
      @processing_timeout = Internal::Arguments.timeout(processing_timeout, "processing_timeout")
      @processing = nil
      @scope = transport.scope.child
      @tenure = Internal::Tenure.new(transport, @scope, ttl)
      @lock = Mutex.new
      @closed = false
      @watch = Internal::InHand.new
      @process = Internal::ThisProcess.mark
      forget
    end

    # Waits for the next delivery.
    # @return [Delivery]
    # @raise [StopIteration] after {#close}
    # @raise [OffsetOutOfRangeError] if a position is trimmed, unless +skip_trimmed+ is set
    def next = take_delivery || raise(StopIteration, "the member is closed")

    # Yields deliveries until {#close}. Leaving the block does not close the member.
    # @yieldparam delivery [Delivery]
    # @return [Enumerator<Delivery>, nil] an Enumerator, unless a block is given
    def each
      return to_enum unless block_given?

      while (delivery = take_delivery)
        yield delivery
      end
    end

    # Notes what was marked, and leaves the group. After an error, those deliveries may come again.
    # @return [nil]
    def close
      @closed = true
      return if inherited?

      @scope.cancel
      @lock.synchronize { leave }
      nil
    end

    # @return [String] the name of the class, without records
    def inspect = "#<#{self.class.name}>"

    private

    def inherited? = @process != Internal::ThisProcess.mark

    def forget
      @waiting = []
      @polled_at = 0
      @processed = []
      @in_hand = @cursor = nil
    end

    # A delivery that an interrupt takes away before the last step is not marked, and comes again.
    def take_delivery
      Internal::Forks.refuse if inherited?
      @lock.synchronize do
        next if @closed

        @processing&.cancel
        mark(@in_hand) if @in_hand
        @in_hand = nil
        @waiting = [] if Internal::Clock.now - @polled_at >= POLL_AGAIN_SECONDS
        poll until @tenure.alive? && !@waiting.empty?
        message = @waiting.shift
        limit_processing(message.progress.partition) if @processing_timeout
        Internal::LogMessages.delivery(message, @fields).tap { hold(_1.position) }
      end
    rescue ClosedError
      raise unless @closed
    end

    def hold(position)
      @watch.hold(position)
      @in_hand = position
    end

    def mark(position)
      return if @watch.given?

      @processed |= [position.to_h.slice(:partition, :claim, :expected_offset, :next_offset)]
    end

    def limit_processing(partition)
      scope = @processing = @scope.child
      Internal::Task.new("member") do
        next unless scope.pause(@processing_timeout)

        @lock.synchronize { expire(partition) unless scope.cancelled? }
      end
    end

    # Without its lease, the member joins again at the next poll [L-22].
    def expire(partition)
      message = "a member of the group #{@fields[:group]} gives up its partitions, because a " \
                "delivery of partition #{partition} took more than #{@processing_timeout} s; " \
                "check the handler, lower limit or raise processing_timeout"
      @transport.journal.log(:warn, message)
      forget
      @tenure.revoke
    end

    def poll
      forget unless @tenure.alive? || @scope.cancelled?
      fields = { **@fields, processed: @processed, cursor: @cursor }
      response = @tenure.call(Internal::Api::LOG[:poll], fields, @timeout) or return
      @processed = []
      @cursor = response.cursor
      @polled_at = Internal::Clock.now
      @waiting = response.deliveries.to_a
    end

    def leave
      return if @processed.empty? || @tenure.lease.nil? || @transport.closed?

      fields = { **@fields, lease_id: @tenure.lease.id, processed: @processed, leaving: true }
      @transport.call(Internal::Api::LOG[:poll], fields, @timeout)
    rescue NotFoundError
      nil # The lease has ended, and other members have the partitions.
    ensure
      forget
      @tenure.revoke
    end
  end
end
