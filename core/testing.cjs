// require('bramble/testing')
'use strict';

module.exports = require('./load.cjs')('testing');
