# frozen_string_literal: true

# This file defines the pipeline as users see it [L-11].

module Rasputin
  # Carries many operations on one stream, which is far faster than single calls. It is made by
  # {Client#pipeline}, and is thread-safe.
  #
  # Each operation takes what the method of {Client} takes, and returns a {Future}. A wrong argument
  # raises at once. Starting an operation waits while 4,096 operations or 16 MiB have no result.
  #
  # Operations on one key run in the order in which they were started, unless the pipeline is
  # +unordered+. If a write fails, those that wait behind it fail with {FailedPreconditionError}.
  # After a write with an unknown outcome, all later ones on its key do [L-38].
  #
  # If it is not closed, the end of the program waits up to five seconds for it.
  class Pipeline
    # @api private
    def initialize(transport, timeout, unordered:)
      @transport = transport
      @timeout = timeout
      @intake = Internal::PipelineIntake.new
      @scope = transport.scope.child
      engine = Internal::PipelineEngine.new(transport, @intake, @scope, unordered:)
      @task = Internal::Task.new("pipeline") { engine.run }
      @last_futures = []
      @reported = 0
      @enlisted = false
    end

    # @api private
    # Lets the client's close and the end of the program wait for it, and report its errors.
    def enlist
      @enlisted = true
      @transport.enlist_pipeline(self)
      Internal::Ending.enlist(self)
      self
    end

    # Starts a {Client#get}.
    # @return [Future]
    def get(key, collection: nil, at: nil, max_staleness: nil, read_index: false,
            at_least_version: nil, timeout: nil)
      fields = { key: Internal::Arguments.key(key) }
      unless at.nil? && max_staleness.nil? && !read_index && at_least_version.nil?
        fields.update(Internal::Operations.reading(at, max_staleness, read_index, at_least_version))
      end
      start(:get, fields, collection, timeout, nil)
    end

    # Starts a {Client#set}.
    # @return [Future]
    def set(key, value, collection: nil, expires_in: nil, lease: nil, keep_expiry: false,
            quorum: false, idempotency_key: nil, timeout: nil)
      fields = Internal::Operations.set(key, value, expires_in, lease, keep_expiry:)
      fields[:durability] = Internal::Arguments.durability(quorum) if quorum
      start(:set, fields, collection, timeout, idempotency_key)
    end

    # Starts a {Client#compare_and_set}.
    # @return [Future]
    def compare_and_set(key, value, collection: nil, expected_value: nil, expected_version: nil,
                        expected_absent: false, expires_in: nil, lease: nil, keep_expiry: false,
                        idempotency_key: nil, timeout: nil)
      conditions = { expected_value:, expected_version:, expected_absent: }
      fields = Internal::Operations.cas(key, value, expires_in, lease, keep_expiry:, **conditions)
      start(:cas, fields, collection, timeout, idempotency_key)
    end

    # Starts a {Client#delete}.
    # @return [Future]
    def delete(key, collection: nil, idempotency_key: nil, timeout: nil)
      start(:delete, Internal::Operations.key(key), collection, timeout, idempotency_key)
    end

    # Waits until all operations that were started before are done.
    # @return [self]
    # @raise [Error] the first error for which no {Future} was asked, with the number of further
    #   ones; an unknown outcome comes first, and none of them is raised again
    def flush
      @intake.flush
      error = @intake.unread.take
      error ? raise(error) : self
    end

    # Takes no more operations, flushes, and ends the stream. If the wait is interrupted, it does
    # what {#cancel} does. After +exit+ or SIGTERM, it first waits up to five more seconds.
    # @return [nil]
    # @raise [Error] what {#flush} raises
    def close
      return if @intake.inherited?

      @intake.shut
      flush
      nil
    rescue SystemExit, SignalException => e
      Internal::Ending.finish(self, e)
      report_cut_off
      raise
    ensure
      cancel
    end

    # Ends the stream at once. Writes that were sent get {OutcomeUnknownError}, and the other open
    # operations {ClosedError}. An earlier error that nobody has read is logged.
    # @return [nil]
    def cancel
      return if @intake.inherited?

      Thread.handle_interrupt(Internal::Workers::DEFERRED) do
        log_unread
        @enlisted = false
        @scope.cancel
      end
      @task.join
      nil
    end

    # @return [String] the name of the class
    def inspect = "#<#{self.class.name}>"

    # @api private
    # Does the waiting of {#close} for the client, and returns the error instead of raising it.
    def drain
      return unless @enlisted

      @intake.shut
      @intake.flush
      @intake.unread.take
    end

    # @api private
    def report_cut_off
      finish_at_exit(Internal::Clock.now)
      report_at_exit
      @last_futures = []
    end

    # @api private
    def finish_at_exit(deadline)
      return if @intake.inherited? || @scope.cancelled?

      @last_futures |= @intake.futures
      @last_futures.each { |future| future.wait([deadline - Internal::Clock.now, 0].max) }
    end

    # @api private
    # It counts errors too, since nobody is left to look at the futures.
    def report_at_exit
      return if @intake.inherited?

      log_unread
      count = @last_futures.count { |future| !future.succeeded? }
      return if count.zero? || count == @reported

      @reported = count
      @transport.journal.unconfirmed("pipeline", "#{count} operations")
    end

    # @api private
    # Timeout may leave a block with +throw+, which looks like a +break+ but must not wait. The
    # caller cancels the pipeline afterwards.
    def use
      ended = failed = false
      yield(self).tap { ended = true }
    rescue Exception => e # rubocop:disable Lint/RescueException
      failed = true
      Internal::Ending.finish(self, e)
      report_cut_off
      raise
    ensure
      close if ended || !(failed || @intake.interrupted? || Thread.current.status == "aborting")
    end

    private

    def log_unread = (@transport.journal.unread(@intake.unread.take) if @enlisted)

    def start(kind, fields, collection, timeout, name)
      fields[:idempotency_key] = Internal::Arguments.idempotency_key(name) unless name.nil?
      fields[:collection] = Internal::Arguments.collection(collection) unless collection.nil?
      future = Future.new(@intake)
      timeout = timeout.nil? ? @timeout : @transport.timeout(timeout)
      @intake.add(Internal::PipelineOperation.new(kind, fields, timeout, future))
      Internal::Ending.arm
      future
    end
  end
end
