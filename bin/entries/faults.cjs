// require('bramble/faults')
'use strict';

module.exports = require('./load.cjs').faults;
