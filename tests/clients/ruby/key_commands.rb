# frozen_string_literal: true

# This file holds the driver's commands on keys, transactions, changes and leases.

# It is a part of Driver.
module KeyCommands
  READING = { at: :at, read_index: :read_index, at_least_version: :at_least_version,
              max_staleness: :staleness_ms }.freeze
  WRITING = { lease: :lease, expires_in: :expires_after_ms, keep_expiry: :keep_expiry,
              idempotency_key: :idempotency_key }.freeze
  CONDITIONS = %i[collection value version absent present].freeze

  # The four operations take a batch, a branch, a transaction or a pipeline instead of the client.
  def get(command, target = @client) = target.get(command[:key], **command.options(**READING))

  def set(command, target = @client)
    target.set(command[:key], command[:value], *command.strays,
               **command.options(:quorum, **WRITING))
  end

  def cas(command, target = @client)
    options = command.options(:expected_value, :expected_version, :expected_absent, **WRITING)
    target.compare_and_set(command[:key], command[:value], **options)
  end

  def delete(command, target = @client)
    target.delete(command[:key], **command.options(:idempotency_key))
  end

  def atomic_add(command, target = @client)
    options = command.options(:idempotency_key, expires_in: :expires_after_ms)
    { sum: target.add(command[:key], command[:amount], **options) }
  end

  def count(command) = { count: @client.count(**command.options(:prefix, :start, stop: :end)) }

  def delete_interval(command)
    options = command.options(:prefix, :start, stop: :end)
    { count: @client.delete_interval(*command.strays, **options) }
  end

  def batch(command)
    options = command.options(:read_index, :quorum)
    results = @client.batch(**options) { |batch| add_all(command, :operations, batch) }
    results.map { |result| Wire.outcome(result) }
  end

  def pipeline(command)
    pipeline = @client.pipeline(**command.pick(:unordered))
    started = command.list(:operations).map { |one| start(one, command, pipeline) }
    outcomes = started.map { |one| outcome_of(one) } unless command[:unread]
    (command[:close_client] ? @client : pipeline).close
    outcomes
  ensure
    pipeline&.cancel
  end

  def scan(command)
    iterate(@client.scan(**command.options(:start, :prefix, :limit, :keys_only, :snapshot,
                                           :each_page, :page_size, :reverse,
                                           stop: :end, **READING)))
  end

  def commit(command)
    done = @client.commit(**command.within(:idempotency_key)) do |commit|
      command.list(:comparisons).each { |one| commit.compare(one[:key], **one.pick(*CONDITIONS)) }
      add_all(command, :operations, commit)
      add_all(command, :otherwise, commit.otherwise)
      command.list(:appends).each { |one| append(one, commit) }
    end
    done.to_h.merge(results: done.results.map { |result| Wire.outcome(result) })
  end

  def transaction(command)
    runs = []
    options = command.within(:read_only, :collections, :idempotency_key)
    failed = begin
      @client.transaction(**options) { take_steps(command, _1, runs.push([]).last) }
      false
    rescue Driver::Failed
      true
    end
    { runs: runs.size, reads: runs.last, all_reads: runs.flatten(1), failed: }
  end

  def snapshot(command)
    { version: @client.snapshot(**command.options(:prefix, :at, hold: :hold_ms)) }
  end

  def subscribe(command)
    options = command.options(:prefix, :after, :after_version, :by_key, :keys_only, :previous,
                              name: :subscriber)
    @batches = []
    iterate(@client.subscribe(**options)) do |batch|
      @batches = [*@batches.last(options[:name] ? 100 : 0), batch]
      batch
    end
  end

  def acknowledge(command) = @batches.fetch(-1 - command[:back].to_i).acknowledge

  def create_subscriber(command)
    subscriber(@client.create_subscriber(command[:subscriber], **command.options(:prefix, :after)))
  end

  def list_subscribers(command) = @client.list_subscribers(**command.options).map { subscriber(_1) }

  def remove_subscriber(command)
    { found: @client.remove_subscriber(command[:subscriber], **command.options) }
  end

  def watch(command) = iterate(@client.watch(command[:key], **command.options))

  def wait_for_change(command)
    @client.wait_for_change(command[:key], after: command[:after]&.then { Integer(_1) },
                                           **command.options(:prefix, wait: :wait_ms))
  end

  def lease_grant(command)
    @lease = @client.grant_lease(command[:ttl_ms], **command.within)
    { lease: @lease.id }
  end

  def lease_lost(command) = @lease.wait_until_lost(command[:wait_ms])

  def lease_revoke(command) = @lease.revoke(**command.within)

  def lease_abandon(_) = @lease.abandon

  def lease_describe(command)
    info = @client.describe_lease(command[:lease], **command.within)
    { ttl_ms: (info.ttl * 1000).round, remaining_ms: (info.remaining * 1000).round,
      keys: info.keys.map(&:key) }
  end

  def lease_list(command)
    @client.list_leases(**command.within).map { { lease: _1.id, ttl_ms: (_1.ttl * 1000).round } }
  end

  private

  def subscriber(one)
    { subscriber: one.name, user: one.user, start: one.start, end: one.stop,
      complete_to: one.complete_to, lag_ms: (one.lag * 1000).round }
  end

  def start(operation, command, pipeline)
    public_send(operation[:op], operation.with(command, :collection, :timeout_ms), pipeline)
  rescue Rasputin::Error => e
    command[:unread] ? raise : e
  end

  def outcome_of(one) = Wire.outcome(one.is_a?(Rasputin::Future) ? one.error || one.value : one)

  def add_all(command, name, target) = command.list(name).each { public_send(_1[:op], _1, target) }

  def take_steps(command, transaction, reads)
    command.list(:steps).each do |step|
      take_step(step, transaction, reads)
    rescue Rasputin::Error
      raise unless command[:swallow]
    end
  end

  def take_step(step, transaction, reads)
    case step[:op]
    when "get" then reads << get(step, transaction)
    when "get_at_once" then reads.concat(get_at_once(step, transaction))
    when "get_many"
      keys = step[:keys].map { _1.unpack1("m0") }
      reads.concat(transaction.get_many(keys, **step.pick(:collection)))
    when "sleep" then sleep(step[:wait_ms])
    when "scan"
      rows = transaction.scan(**step.pick(:collection, :prefix, :limit, :reverse))
      reads << rows.map { |key, value| { key:, value: } }
    when "add" then add(step, transaction)
    when "log_append" then append(step, transaction)
    when "require" then transaction.require_key(step[:key], **step.pick(*CONDITIONS))
    when "log_set_position" then set_position(step, transaction, step.pick(:collection))
    when "fail" then raise Driver::Failed
    else public_send(step[:op], step, transaction)
    end
  end

  def get_at_once(step, transaction)
    threads = step[:keys].map do |key|
      Thread.new do
        transaction.get(key.unpack1("m0"))
      rescue Rasputin::Error => e
        e
      end
    end
    threads.map(&:value).each { |value| raise value if value.is_a?(Rasputin::Error) }
  end

  def append(step, target)
    target.append(step[:stream], records(step), **step.pick(:collection, :partition))
  end

  def add(step, transaction)
    sum = get(step, transaction).to_i + step[:amount]
    transaction.set(step[:key], sum.to_s, **step.pick(:collection))
  end
end
