# frozen_string_literal: true

# The driver of the Ruby library. It reads one JSON command a line; see tests/clients/README.md.

require "fiddle"
require "json"
require "rasputin"
require_relative "collection_commands"
require_relative "command"
require_relative "key_commands"
require_relative "observers"
require_relative "recipe_commands"
require_relative "wire"

# Each operation is a method of that name, which takes the Command.
class Driver
  include KeyCommands
  include CollectionCommands
  include RecipeCommands

  # The error that a transaction or a source raises when the command says so.
  class Failed < StandardError; end

  def answer(command)
    Timeout.timeout(command.seconds(:cancel_after_ms)) do
      { ok: Wire.of(public_send(command[:op], command)) }
    end
  rescue Timeout::Error
    { cancelled: true }
  rescue Rasputin::Error => e
    Wire.outcome(e)
  rescue ArgumentError, TypeError => e
    Wire.outcome(Rasputin::InvalidArgumentError.new(e.message, code: :invalid_argument))
  end

  def hello(_)
    protobuf = Gem.loaded_specs["google-protobuf"].version
    { runtime: "grpc #{GRPC::VERSION}, protobuf #{protobuf}", fork: "unused" }
  end

  def connect(command)
    close_former_client
    options = command.options(:certs_dir, :token_file, :tag, attempt_timeout: :attempt_timeout_ms,
                                                             silence_timeout: :silence_timeout_ms)
    options[:routing] = command[:routing] || false unless command[:usual_routing]
    @logged = []
    options.update(logger: Collector.new(@logged), interceptors: [Marker.new]) if command[:observed]
    @client = Rasputin::Client.new(command[:endpoints], **options.except(:collection))
    nil
  end

  def logged(_) = @logged.dup

  def close(_) = @client.close

  def next(command)
    items = []
    items << @cursor.next while items.size < command[:count]
    { items: items.map(&@item), ended: false }
  rescue StopIteration
    { items: items.map(&@item), ended: true }
  rescue Rasputin::Error => e
    { items: items.map(&@item), ended: true, **Wire.outcome(e) }
  end

  def stop(_) = @cursor&.close

  def parallel(command)
    command.list(:commands).map { |one| Thread.new { answer(one) } }.map(&:value)
  end

  def fork(command)
    IO.pipe do |reader, writer|
      child = in_child(command[:raw]) do
        writer.write(JSON.generate(command.list(:commands).map { |one| answer(one) }))
        exit!(0) # The README says why.
      end
      writer.close
      JSON.parse(reader.read).tap { Process.wait(child) }
    end
  end

  private

  def close_former_client
    @client&.close
  rescue Rasputin::Error
    nil # It belongs to an earlier scenario.
  end

  def in_child(raw, &block)
    return Process.fork(&block) unless raw

    fork = Fiddle::Function.new(Fiddle::Handle::DEFAULT["fork"], [], Fiddle::TYPE_INT,
                                need_gvl: true)
    fork.call.nonzero? || yield
  end

  # The block may turn each item into what the protocol shows.
  def iterate(cursor, &item)
    @cursor&.close
    @cursor = cursor
    @item = item || :itself
    nil
  end
end

driver = Driver.new
$stdout.sync = true
$stdin.each_line do |line|
  command = Command.new(JSON.parse(line, symbolize_names: true))
  puts JSON.generate(driver.answer(command))
  break if command[:op] == "end_unclosed"
end
