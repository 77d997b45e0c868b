/** Values of `--actions`. */
export const FAULTS = ['kill', 'kill-worker', 'pause', 'cut', 'corrupt', 'fill'] as const
export type FaultName = (typeof FAULTS)[number]

/** Models of `shoal chaos check --model`. */
export const MODELS = ['namespace', 'register', 'set'] as const
export type ModelName = (typeof MODELS)[number]
