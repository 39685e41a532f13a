// require('bramble/wrapper')
'use strict';

module.exports = require('./load.cjs').wrapper;
