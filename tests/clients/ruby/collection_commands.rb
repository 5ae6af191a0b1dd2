# frozen_string_literal: true

# This file holds the driver's commands on collections, logs, objects and time series.

# It is a part of Driver.
module CollectionCommands
  # A file that fails after so many bytes.
  FailingSource = Struct.new(:file, :left) do
    def read(size)
      raise Driver::Failed if left.zero?

      file.read([size, left].min)&.tap { |bytes| self.left -= bytes.bytesize }
    end
  end

  def create_collection(command)
    options = command.within(:partitions).merge(settings(command[:options] || {}))
    @client.create_collection(command[:collection], type: command[:type].to_sym, **options)
  end

  def update_collection(command)
    @client.update_collection(command[:collection], **settings(command[:options]),
                              **command.within(:allow_deletion))
  end

  def get_collection(command)
    described(@client.describe_collection(command[:collection], **command.within))
  end

  def list_collections(command)
    @client.list_collections(**command.within).collections.map { |info| described(info) }
  end

  def drop_collection(command) = @client.drop_collection(command[:collection], **command.within)

  def log_append(command)
    options = command.within(:partition, :expected_offset, :spread, :quorum, :idempotency_key,
                             time: :time_ms)
    log(command).append(command[:stream], records(command), **options)
  end

  def log_read(command)
    options = command.within(:partition, :follow, :limit, :skip_trimmed, :from_offset, :from_end,
                             :from_group, :after, :at, :at_least_version,
                             from_time: :from_time_ms, max_staleness: :staleness_ms)
    iterate(log(command).read(command[:stream], **options)) do |record|
      Wire.fields(record).merge(position: record.position)
    end
  end

  def log_trim(command)
    options = command.within(:partition, :before, :beyond_end)
    { oldest_offset: log(command).trim(command[:stream], **options) }
  end

  def log_describe(command) = log(command).describe(command[:stream], **command.within(:group, :at))

  def log_list(command) = iterate(log(command).list(**command.within(:prefix))) { { stream: _1 } }

  def log_set_position(command) = set_position(command, log(command), command.within)

  def log_join(command) = log(command).join(command[:stream], **command.within(:group, :lease))

  def log_claim(command)
    log(command).claim(command[:stream], **command.within(:partition, :group, :lease))
  end

  def log_release(command)
    log(command).release(command[:stream], **command.within(:partition, :group, :claim))
  end

  def object_put(command)
    return put(command, command[:data]) unless command[:path]

    File.open(command[:path], "rb") do |file|
      source = command[:fail_after] ? FailingSource.new(file, command[:fail_after]) : file
      repeat(command, file) { put(command, source) }
    end
  rescue Driver::Failed
    { failed: true }
  end

  def object_get(command)
    File.open(command[:path], "wb") do |file|
      options = command.within(:offset, :length, :at, :read_index)
      repeat(command, file) { objects(command).download(command[:name], file, **options) }
    end
  end

  def object_stat(command)
    objects(command).stat(command[:name], **command.within(:at, :read_index))
  end

  def object_delete(command)
    objects(command).delete(command[:name], **command.within(:expected_version))
  end

  def object_list(command)
    listing = command[:delimiter] ? :list_by_folder : :list
    options = command.within(:prefix, :delimiter, :at, :read_index)
    iterate(objects(command).public_send(listing, **options))
  end

  def timeseries_record(command)
    cells = command.list(:cells).flat_map do |cell|
      parts = cell[:histogram] ? [histogram(**cell[:histogram]), *cell[:values]] : [cell[:values]]
      parts.map { |values| { values:, **cell.pick(:metric, :labels, time: :time_ms) } }
    end
    series(command).record_all(cells, **command.within(:quorum))
  end

  def timeseries_query(command)
    options = command.within(:quantiles, :group_by, :at, :at_least_version,
                             from: :from_ms, to: :to_ms, step: :step_ms, buckets: :with_buckets)
    series(command).query(command[:metric], **label_conditions(command), **options)
  end

  def timeseries_delete(command)
    options = command.within(:dry_run)
    series(command).delete_series(command[:metric], **label_conditions(command), **options)
  end

  def timeseries_scan(command)
    iterate(series(command).scan(**command.within(:at, prefix: :metric_prefix)))
  end

  def timeseries_metrics(command)
    series(command).metrics(**command.within(prefix: :metric_prefix))
  end

  private

  def repeat(command, file)
    file.seek(command[:skip]) if command[:skip]&.positive?
    left = command[:attempts] || 1
    begin
      yield
    rescue Rasputin::Error
      (left -= 1).positive? ? retry : raise
    end
  end

  def settings(json)
    return json.map { |item| settings(item) } if json.is_a?(Array)
    return json unless json.is_a?(Hash)

    json.to_h do |name, field|
      next [name, field.delete_prefix("DURABILITY_").downcase.to_sym] if name == :durability
      next [name, settings(field)] unless name.end_with?("_ms")

      [name.name.delete_suffix("_ms").to_sym, Rational(field, 1000)]
    end
  end

  def described(info)
    options = info.options.to_h do |name, setting|
      setting.is_a?(Float) ? ["#{name}_ms", (setting * 1000).round] : [name, setting]
    end
    { collection: info.name, type: info.type.name, options: }
  end

  def histogram(buckets:, counts:, **figures)
    Rasputin::Histogram.new(buckets: buckets.zip(counts).to_h, buckets_joined: 1, last_time: nil,
                            **figures)
  end

  def wanted(condition) = condition[:pattern] ? condition.pick(:pattern) : condition[:values]

  def label_conditions(command)
    where_not, where = command.list(:conditions).partition { |one| one[:negated] }
                              .map { |list| list.to_h { |one| [one[:label], wanted(one)] } }
    { where:, where_not: }
  end

  def log(command) = @client.log(command[:collection])

  def records(command)
    command.list(:records).map do |record|
      headers = record[:headers]&.map { |pair| pair.map { |part| part.unpack1("m0") } }
      { value: "", headers:, **record.pick(:key, :value) }
    end
  end

  def objects(command) = @client.objects(command[:collection])

  def series(command) = @client.time_series(command[:collection])

  def set_position(command, target, options)
    target.set_position(command[:stream], command[:next_offset],
                        **command.pick(:partition, :group, :claim, :expected_offset), **options)
  end

  def put(command, source)
    options = command.within(:content_type, :metadata, :expected_version, :expected_absent,
                             :allow_empty, expires_in: :expires_after_ms)
    objects(command).put(command[:name], source, **options)
  end
end
