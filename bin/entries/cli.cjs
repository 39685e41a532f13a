// require('bramble/cli')
'use strict';

module.exports = require('./load.cjs').cli;
