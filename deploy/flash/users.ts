// The users and groups that Raspberry Pi OS already has.

/** The groups of the default user of Raspberry Pi OS. vcgencmd needs video; the pins need gpio, i2c and spi. */
export const GROUPS = [
  ...['adm', 'sudo', 'users', 'dialout', 'cdrom', 'audio', 'video', 'plugdev', 'games', 'input', 'render'],
  ...['netdev', 'gpio', 'i2c', 'spi'],
];

/** Other users and groups of Debian. The first boot cannot create a login user with such a name. */
export const SYSTEM_NAMES = [
  ...[
    'daemon',
    'bin',
    'sys',
    'sync',
    'man',
    'lp',
    'mail',
    'news',
    'proxy',
    'www-data',
    'backup',
    'list',
    'irc',
  ],
  ...['nobody', 'sshd', 'operator', 'staff', 'src', 'disk', 'tty', 'shadow', 'voice'],
];
