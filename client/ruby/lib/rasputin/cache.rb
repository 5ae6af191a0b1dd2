# frozen_string_literal: true

# This file keeps a copy in memory of the keys with a prefix [L-15].

module Rasputin
  # Shows whole transactions and never goes back, but may lag. During an outage it keeps its state,
  # and if the history is gone by then, it loads a new snapshot. A value that expires is hidden from
  # then on by this machine's clock. It is made by {Client#cache}, and is thread-safe.
  #
  # Reads raise the cause while the cluster refuses the cache, as after the loss of a right or of
  # the collection. They do so for good once it has stopped, as with {CacheTooLargeError}.
  class Cache
    PAUSE = 0.5
    private_constant :PAUSE

    # @return [Error, nil] why the cache does not follow at present; it keeps trying unless it has
    #   stopped
    attr_reader :error

    # @api private
    def initialize(transport, fields, bytes_max, timeout)
      @transport = transport
      @fields = fields
      @bytes_max = bytes_max
      @timeout = timeout
      @scope = transport.scope.child
      @lock = Mutex.new
      @advanced = ConditionVariable.new
      @rows = @error = @task = @subscription = nil
      # Reads raise this. An outage that follows does not clear it [L-30].
      @fault = nil
      @stopped = false
      @process = Internal::ThisProcess.mark
    end

    # @api private
    def start
      load_snapshot
      Thread.handle_interrupt(Internal::Workers::DEFERRED) do
        @task = Internal::Task.new("cache") { run }
      end
    end

    # @return [String, nil] the binary value of the key, or nil if it is absent
    def get(key) = reading { sound_rows.get(Internal::Arguments.key(key)) }

    # Reads the keys with a prefix, all of one state. It looks at each key of the cache.
    # @return [Hash{String => String}] the binary keys with their values, in ascending order
    def rows(prefix = "")
      reading { sound_rows.with_prefix(Internal::Arguments.bytes(prefix, "prefix")) }.sort.to_h
    end

    # @return [Integer] the version up to which the cache has every change
    def version = @rows.version

    # Waits until the cache has a write to one of its keys, given the version of that write.
    # @param timeout [Numeric, nil] the most seconds to wait
    # @return [Boolean] false if the time ends first, or the cache stops
    def wait_for(version, timeout = nil)
      wanted = Internal::Arguments.number(Internal::Arguments.required(version, "version"),
                                          "version")
      seconds = Internal::Arguments.seconds(timeout, "timeout")
      reading do
        Internal::Clock.await(@advanced, @lock, seconds) { @stopped || @rows.version >= wanted }
        @rows.version >= wanted
      end
    end

    # Stops following. Reads then raise {ClosedError}.
    # @return [nil]
    def close
      @scope.cancel unless inherited?
      @task&.join
      nil
    end

    # @return [String] the name of the class, without keys or values
    def inspect = "#<#{self.class.name}>"

    private

    def inherited? = @process != Internal::ThisProcess.mark

    # The child of a fork has the rows, but not the thread that keeps them up to date [L-4].
    def reading(&)
      Internal::Forks.refuse if inherited?
      raise ClosedError.new("the cache is closed", code: :cancelled) if @scope.cancelled?

      @lock.synchronize(&)
    end

    def sound_rows = @fault ? raise(@fault.dup) : @rows

    def changing
      @lock.synchronize do
        yield
        @advanced.broadcast
      end
    end

    def run
      step until @scope.cancelled? || @error.is_a?(CacheTooLargeError)
    rescue StandardError => e
      cause = " after #{e.inspect}"
    ensure
      changing do
        @stopped = true
        next if @scope.cancelled? || @error.is_a?(CacheTooLargeError)

        note(ClosedError.new("the cache has stopped#{cause}; make a new one", code: :cancelled))
      end
      @subscription&.cancel
    end

    def note(error)
      @error = error
      passing = Internal::Tenure.outage?(error) || error.is_a?(HistoryGoneError)
      @fault = error if @stopped || !passing
    end

    def step
      @subscription ? @subscription.fetch.each { |batch| apply(batch) } : load_snapshot
    rescue Error => e
      changing { note(e) } unless @scope.cancelled?
      # A collection that was dropped may come back with other keys.
      @subscription = nil if e.is_a?(HistoryGoneError) || e.is_a?(NotFoundError)
      @scope.pause(PAUSE) unless e.is_a?(CacheTooLargeError)
    end

    def apply(batch)
      changing do
        batch.changes.each { |change| @rows.apply(change) }
        @rows.advance(batch.complete_to)
        @error = @fault = nil
        @rows.check_size
      rescue CacheTooLargeError => e
        note(e)
      end
    end

    def load_snapshot
      rows = Internal::CachedRows.new(@bytes_max)
      scope = @scope.child
      scan = Internal::Scan.new(@transport, scope, { **@fields, snapshot: true }, @timeout,
                                limit: nil)
      while (entries = scan.fetch)
        entries.each { |entry| rows.apply(entry) }
        rows.check_size
      end
      rows.advance(scan.version)
      fields = { **@fields, after: scan.version }
      @subscription = Internal::Subscription.new(@transport, @scope, fields, @timeout)
      changing do
        @rows = rows
        @error = @fault = nil
      end
    ensure
      scope&.cancel
    end
  end
end
