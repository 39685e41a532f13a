---
argument_specs:
  main:
    short_description: Kernel command line, hardware watchdog and swap of a Raspberry Pi
    options:
      raspberrypi_model_file:
        description: The device tree file that holds the board's model name.
        type: path
      raspberrypi_boot:
        description: The mount point of the boot partition.
        type: path
