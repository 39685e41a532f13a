// Starts the program under the path that scripts written for earlier releases use.

import '../bin/main.js';
