/** The subset of pino's interface that Shoal uses. */
export interface Logger {
  /** Logs a detail for debugging. */
  debug(fields: object, text: string): void
  /** Logs a normal event. */
  info(fields: object, text: string): void
  /** Logs a problem that Shoal can work around. */
  warn(fields: object, text: string): void
  /** Logs a failure. */
  error(fields: object, text: string): void
  /** Returns a logger that adds `bindings` to each entry. */
  child(bindings: object): Logger
}

export const silentLogger: Logger = {
  debug() {},
  info() {},
  warn() {},
  error() {},
  child: () => silentLogger,
}
