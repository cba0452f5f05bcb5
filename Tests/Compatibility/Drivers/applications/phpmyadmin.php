<?php
$cfg['blowfish_secret'] = str_repeat('s', 32);
$cfg['Servers'][1] = ['auth_type' => 'cookie', 'host' => '127.0.0.1', 'port' => getenv('DB_PORT')];
