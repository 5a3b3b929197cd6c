<?php
$config = [
    'db_dsnw' => getenv('DATABASE_URL'),
    'imap_host' => 'ssl://' . getenv('MAIL_HOST'),
    'smtp_host' => 'ssl://' . getenv('MAIL_HOST') . ':465',
    'des_key' => getenv('SESSION_KEY'),
    'log_driver' => 'syslog',
    'temp_dir' => sys_get_temp_dir(),
    // Sessions are in the database by default. Drafts' attachments must also be available on every server.
    'plugins' => ['database_attachments'],
];
