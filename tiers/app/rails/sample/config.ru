# The sample application: shows who answered, for whom, and that the database keeps what it is given.
#
#     GET  /              this server, the client as the load balancer saw it, and a row written and read back
#     POST /rows/TOKEN    writes a row (PUT as well); once more is harmless
#     GET  /rows/TOKEN    reads it, through whichever server; 404 when there is none
#     GET  /healthz       200 while this server works
#
# /healthz leaves the database out on purpose: a load balancer that asks it would take every application server away at once when
# the database stutters.

require "action_controller/railtie"
require "mysql2"

class Sample < Rails::Application
  config.eager_load = true
  config.consider_all_requests_local = false
  config.secret_key_base = "nothing is signed"
  config.hosts.clear
  config.logger = ActiveSupport::Logger.new($stdout, level: :warn)
end

# A row a token, in whichever database answers. What it does is tried three times, so it must bear a repetition.
class Rows
  NO_SUCH_TABLE = 1146

  def self.open
    attempts = 0
    begin
      database = connect
      yield new(database)
    rescue Mysql2::Error => error
      attempts += 1
      raise if attempts == 3
      create(database) if error.error_number == NO_SUCH_TABLE
      retry
    end
  ensure
    database&.close
  end

  def self.connect
    Mysql2::Client.new(
      host: ENV.fetch("DATABASE_HOST"), port: ENV.fetch("DATABASE_PORT").to_i, database: ENV.fetch("DATABASE_NAME"),
      username: ENV.fetch("DATABASE_USER"),
      password: ENV.fetch("DATABASE_PASSWORD") { File.read(ENV.fetch("DATABASE_PASSWORD_FILE")).strip },
      connect_timeout: 2, read_timeout: 4, write_timeout: 4,
      # A read sees every write that was confirmed before, through whichever node (Galera: causality check).
      init_command: "SET SESSION wsrep_sync_wait = 1"
    )
  end

  def self.create(database)
    database.query(<<~SQL)
      CREATE TABLE IF NOT EXISTS ha_cluster_rows (
        token VARCHAR(64) CHARACTER SET ascii COLLATE ascii_bin PRIMARY KEY,
        server VARCHAR(255) NOT NULL,
        datacenter VARCHAR(255) NOT NULL,
        written TIMESTAMP(3) NOT NULL DEFAULT CURRENT_TIMESTAMP(3),
        KEY (written)
      ) CHARACTER SET utf8mb4
    SQL
  end

  def initialize(database)
    @database = database
  end

  def write(token)
    forget_old_rows
    @database.prepare(
      "INSERT INTO ha_cluster_rows (token, server, datacenter) VALUES (?, ?, ?)" \
      " ON DUPLICATE KEY UPDATE server = VALUES(server), datacenter = VALUES(datacenter)"
    ).execute(token, ENV.fetch("SERVER_NAME"), ENV.fetch("DATACENTER"))
  end

  def read(token)
    row = @database.prepare(
      "SELECT token, server, datacenter, written, @@hostname AS host FROM ha_cluster_rows WHERE token = ?"
    ).execute(token).first
    row && {
      token: row["token"], writtenBy: { server: row["server"], datacenter: row["datacenter"] },
      writtenAt: row["written"].iso8601(3), database: row["host"]
    }
  end

  # Anybody may write, and shall not fill the disks: now and then rows go that are not among the newest 100,000.
  def forget_old_rows
    return unless rand < 0.01
    old = @database.query("SELECT CAST(written AS CHAR) FROM ha_cluster_rows ORDER BY written DESC LIMIT 1 OFFSET 100000").first
    @database.prepare("DELETE FROM ha_cluster_rows WHERE written <= ? LIMIT 1000").execute(*old.values) if old
  end
end

class SampleController < ActionController::API
  SERVER = { server: ENV.fetch("SERVER_NAME"), datacenter: ENV.fetch("DATACENTER") }.freeze
  TOKEN = /\A[A-Za-z0-9._-]{1,64}\z/

  before_action { response.headers["Cache-Control"] = "no-store" }

  # The client learns that the database is away, the journal learns why.
  rescue_from Mysql2::Error do |error|
    logger.warn("database: #{error.message}")
    render json: { **SERVER, error: "the database does not answer; try again in a few seconds" }, status: 503
  end

  def healthz
    render json: SERVER
  end

  def visit
    token = "visit-#{SecureRandom.uuid}"
    row = Rows.open do |rows|
      rows.write(token)
      rows.read(token)
    end
    client = %w[X-Real-IP X-Forwarded-For X-Forwarded-Proto].map { |name| request.headers[name] }
    render json: {
      **SERVER, client: %i[realIp forwardedFor forwardedProto].zip(client).to_h,
      database: { server: row[:database], written: token, read: row[:token] }
    }
  end

  def row
    token = params[:token]
    return render json: { error: "a token has 1 to 64 letters, digits, dots, dashes or underscores" }, status: 400 unless token.match?(TOKEN)
    found = Rows.open do |rows|
      rows.write(token) unless request.get?
      rows.read(token)
    end
    return render json: { error: "no such row", token: token }, status: 404 if found.nil?
    render json: { **SERVER, row: found }, status: request.get? ? 200 : 201
  end
end

Sample.initialize!
Sample.routes.draw do
  root "sample#visit"
  get "healthz" => "sample#healthz"
  match "rows/:token" => "sample#row", via: %i[get post put], constraints: { token: %r{[^/]+} }, format: false
end

run Sample
