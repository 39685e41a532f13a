# For Home Assistant's configuration.yaml. secrets.yaml needs the line
#   bramble_authorization: Bearer YOUR_API_TOKEN

# A switch whose state is the key home/heating. Create the key first, with the value ON or OFF.
switch:
  - platform: rest
    name: Heating
    resource: http://192.168.1.11:7780/v1/kv/home/heating
    # The default method is POST, which adds to a number.
    method: put
    headers:
      Authorization: !secret bramble_authorization

# A sensor that polls the key home/kitchen/temperature. It is unknown while the key is absent.
sensor:
  - platform: rest
    name: Kitchen temperature
    resource: http://192.168.1.11:7780/v1/kv/home/kitchen/temperature
    headers:
      Authorization: !secret bramble_authorization
      Accept: application/json
    value_template: "{{ value_json.value | default(None) }}"
    unit_of_measurement: °C
    device_class: temperature

# The action rest_command.bramble_log appends its `message` to the log home-events. Create the log first.
rest_command:
  bramble_log:
    url: http://192.168.1.11:7780/v1/logs/home-events
    method: post
    payload: "{{ message }}"
    headers:
      Authorization: !secret bramble_authorization
