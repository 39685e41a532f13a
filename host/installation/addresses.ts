/** The addresses of a node's server, agent and gateway, as HOST:PORT. */

export const AGENT_PORT = 7_710;
export const GATEWAY_ADDRESS = '127.0.0.1:7780';

export const hostOf = (address: string): string => address.slice(0, address.lastIndexOf(':'));
export const portOf = (address: string): number => Number(address.split(':').at(-1));
export const agentOf = (server: string): string => `${hostOf(server)}:${AGENT_PORT}`;

/** The address at which this machine reaches a program that listens at `listen`. */
export const localAddress = (listen: string): string => listen.replace(/^0\.0\.0\.0/, '127.0.0.1');
