// A Node addon for setns(2), which Node lacks. It exports one function, which takes a network namespace's descriptor.

#define _GNU_SOURCE
#include <errno.h>
#include <node_api.h>
#include <sched.h>
#include <string.h>

static napi_value set_network(napi_env env, napi_callback_info call) {
  size_t count = 1;
  napi_value argument;
  int32_t descriptor = -1;
  napi_get_cb_info(env, call, &count, &argument, NULL, NULL);
  napi_get_value_int32(env, argument, &descriptor);
  if (setns(descriptor, CLONE_NEWNET) != 0) napi_throw_error(env, NULL, strerror(errno));
  return NULL;
}

NAPI_MODULE_INIT() {
  napi_value function;
  napi_create_function(env, "setNetwork", NAPI_AUTO_LENGTH, set_network, NULL, &function);
  return function;
}
