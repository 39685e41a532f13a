---
# meta/argument_specs.yml describes each variable.
raspberrypi_model_file: /proc/device-tree/model
raspberrypi_boot: /boot/firmware
