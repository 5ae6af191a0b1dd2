# frozen_string_literal: true

# This file holds the driver's commands on locks, elections, caches, producers and members.

# It is a part of Driver.
module RecipeCommands
  def lock(command)
    options = command.within(ttl: :ttl_ms, wait: :wait_ms)
    got = if command[:campaign]
            election(command).campaign(command[:holder] || "", **options)
          else
            @client.lock(command[:key], **command.pick(:collection, :holder), **options)
          end
    got && { token: (@lock = got).token }
  end

  def lock_lost(command) = @lock.wait_until_lost(command[:wait_ms])

  def lock_set(command)
    @client.commit(**command.within) do |commit|
      commit.compare(@lock.guard).set(command[:key], command[:value], **command.pick(:collection))
    end
  end

  def unlock(command) = @lock.release(**command.within)

  def leader(command) = election(command).leader(**command.within)

  def observe(command) = iterate(election(command).observe(**command.within))

  def cache_open(command)
    @cache&.close
    @cache = @client.cache(**command.options(:prefix, :bytes_max))
    nil
  end

  def cache_rows(command)
    @cache.wait_for(command[:version], command[:wait_ms]) if command[:version]
    @cache.rows.map { |key, value| { key:, value: } }
  end

  def cache_get(command) = @cache.get(command[:key])

  def produce(command)
    producer = nil
    log(command).producer(command[:stream], **command.within(:quorum)) do |one|
      records(command).reduce(producer = one, :<<)
      @client.close if command[:close_client]
    end
    { appended: producer.appended }
  rescue Rasputin::Error
    raise unless command[:hand_back]

    { appended: producer.appended, unconfirmed: producer.unconfirmed }
  end

  def end_unclosed(command)
    if command[:records]
      records(command).reduce(log(command).producer(command[:stream]), :<<)
    else
      add_all(command, :operations, @client.pipeline)
    end
    nil
  end

  def member(command)
    options = command.within(:group, :skip_trimmed, :limit,
                             ttl: :ttl_ms, processing_timeout: :processing_timeout_ms)
    iterate(log(command).member(command[:stream], **options)) do |delivery|
      (@delivery = delivery).to_h.except(:position)
    end
  end

  def member_commit(command)
    @client.transaction(**command.within) do |transaction|
      transaction.set(command[:key], (transaction.get(command[:key]).to_i + command[:amount]).to_s)
      command.list(:steps).each { |step| take_step(step, transaction, []) }
      transaction.set_position(@delivery.position)
    end
  end

  private

  def election(command) = @client.election(command[:key], **command.pick(:collection))
end
