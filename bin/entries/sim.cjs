// require('bramble/sim')
'use strict';

module.exports = require('./load.cjs').sim;
