# frozen_string_literal: true

# This file appends records in the background, many in one call [L-16].

module Rasputin
  # Appends each record once. Records with one key share a partition, and keep their order. After a
  # failure it sends nothing more, and every call raises that error. It is made by
  # {LogCollection#producer}, is thread-safe, and has a thread only while records are unanswered.
  # If it is not closed, the end of the program waits up to five seconds for it.
  class Producer
    # The first two limits are those of a ProduceRequest.
    CALL_RECORDS = 1024
    CALL_BYTES = 1 << 20
    UNANSWERED_BYTES = 16 << 20
    # Each record counts with this many further bytes, so that empty ones cannot pile up without
    # end.
    RECORD_BYTES = 128
    private_constant :CALL_RECORDS, :CALL_BYTES, :UNANSWERED_BYTES, :RECORD_BYTES

    # @return [Integer] how many of the first records are known to be appended
    attr_reader :appended

    # @api private
    def initialize(transport, fields, timeout)
      @transport = transport
      @fields = fields
      @timeout = timeout
      @scope = transport.scope.child
      @lock = Mutex.new
      @answered = ConditionVariable.new
      # A record stays here, with its size, until its call is answered.
      @queue = []
      @bytes = @appended = @reported = 0
      @error = nil
      @owner = Internal::UnreadErrors::Owner.new
      @closed = false
      @process = Internal::ThisProcess.mark
      transport.enlist(self)
      Internal::Ending.enlist(self)
    end

    # Hands the other accepted records back after a failure. If its outcome is unknown, up to 1,024
    # of the first may be appended all the same.
    # @return [Array<Hash>] the records in their order, as {#add} takes them; none without a failure
    def unconfirmed
      return [] unless @error

      @queue.map { |record, _| { **record, headers: record[:headers]&.map(&:values) } }
    end

    # Takes one record of up to 1 MiB, as {LogCollection#append} describes it. It waits only while
    # 16 MiB have no answer.
    # @return [self]
    def add(record)
      fields, = Internal::LogMessages.records([record])
      size = Internal::LogMessages.size(fields)
      if size > CALL_BYTES
        Internal::Arguments.refuse("the record has #{size} bytes, but the limit is #{CALL_BYTES}")
      end
      once(-> { @bytes < UNANSWERED_BYTES }) do
        if @closed || @scope.cancelled?
          raise ClosedError.new("the producer is closed", code: :cancelled)
        end

        Thread.handle_interrupt(Internal::Workers::DEFERRED) { enter(fields, size) }
      end
      self
    end
    alias << add

    # Waits until the records that were added so far are appended.
    # @return [self]
    def flush
      wanted = nil
      once(-> { @appended >= (wanted ||= @appended + @queue.size) }) { self }
    end

    # Takes no more records, and flushes. If the wait is interrupted, it does what {#cancel} does.
    # After +exit+ or SIGTERM, it first waits up to five more seconds.
    # @return [nil]
    def close
      @closed = true
      flush unless inherited?
      nil
    rescue SystemExit, SignalException => e
      Internal::Ending.finish(self, e)
      raise
    ensure
      cancel
    end

    # Ends the call under way, whose outcome is then unknown, and sends nothing more.
    # @return [nil]
    def cancel
      return if inherited?

      @transport.producer_errors.read(@owner)
      @scope.cancel
      finish_by(Internal::Clock.now + 1) # The thread notes the failure, which #unconfirmed needs.
      nil
    end

    # @return [String] the name of the class, without records
    def inspect = "#<#{self.class.name}>"

    # @api private
    # Does the waiting of {#close} for the client, which has the failure already.
    def drain
      @closed = true
      finish_by(nil)
    end

    # @api private
    def finish_by(deadline)
      @lock.synchronize do
        wanted = @appended + @queue.size
        left = deadline && (deadline - Internal::Clock.now)
        Internal::Clock.await(@answered, @lock, left) { @error || @appended >= wanted }
      end
    end

    # @api private
    def finish_at_exit(deadline) = (finish_by(deadline) unless inherited?)

    # @api private
    def report_at_exit
      return if inherited?

      count = @lock.synchronize { @error ? 0 : @queue.size }
      return if count.zero? || count == @reported

      @reported = count
      @transport.journal.unconfirmed("producer", "#{count} records")
    end

    # @api private
    def use
      failed = false
      yield self
    rescue Exception => e # rubocop:disable Lint/RescueException
      failed = true
      Internal::Ending.finish(self, e)
      raise
    ensure
      failed || Thread.current.status == "aborting" ? cancel : close
    end

    private

    def inherited? = @process != Internal::ThisProcess.mark

    # Runs the block under the lock as soon as the condition holds, unless the producer fails first.
    def once(condition)
      Internal::Forks.refuse if inherited?
      @lock.synchronize do
        Internal::Clock.await(@answered, @lock, nil) { @error || condition.call }
        next yield unless @error

        @transport.producer_errors.read(@owner)
        raise @error
      end
    end

    def enter(record, size)
      Internal::Task.new("producer") { run } if @queue.empty?
      Internal::Ending.arm
      @queue << [record, size]
      @bytes += size + RECORD_BYTES
    end

    # The thread ends with the step that empties the queue, and the next record starts another.
    def run
      nil while produce
    rescue Exception => e # rubocop:disable Lint/RescueException
      @lock.synchronize do
        @transport.producer_errors.add(@owner, e) if e.is_a?(Error)
        @error = e
        @answered.broadcast
        @transport.journal.log(:warn, "a Rasputin producer has given up #{@queue.size} records; " \
                                      "see #unconfirmed: #{e.message}")
      end
    end

    def produce
      total = 0
      records = @lock.synchronize { @queue.first(CALL_RECORDS) }
                     .take_while { |_, size| (total += size) <= CALL_BYTES }.map(&:first)
      @transport.write(Internal::Api::LOG[:produce], { **@fields, records: }, @timeout,
                       count: records.size, scope: @scope, outlasts_overload: true)
      @lock.synchronize do
        @bytes -= @queue.shift(records.size).sum { |_, size| size + RECORD_BYTES }
        @appended += records.size
        @answered.broadcast
        !@queue.empty?
      end
    end
  end
end
