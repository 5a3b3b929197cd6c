<?php
// WordPress settings for Pulumi.wordpress.yaml. Copy this file into the release, next to wp-settings.php.
define('DB_HOST', getenv('DATABASE_HOST') . ':' . getenv('DATABASE_PORT'));
define('DB_NAME', getenv('DATABASE_NAME'));
define('DB_USER', getenv('DATABASE_USER'));
define('DB_PASSWORD', getenv('DATABASE_PASSWORD'));
define('DB_CHARSET', 'utf8mb4');
$table_prefix = 'wp_';

// AUTH_KEY and the other cookie keys are not set, so WordPress generates them and stores them in the database.

// The stack file's job runs the scheduled tasks.
define('DISABLE_WP_CRON', true);
// A release is read-only. To install or update a plugin, a theme or WordPress itself, deploy a new release.
define('DISALLOW_FILE_MODS', true);

defined('ABSPATH') || define('ABSPATH', __DIR__ . '/');
require_once ABSPATH . 'wp-settings.php';
