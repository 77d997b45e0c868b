/** `registry` cannot be serialized, so workers run this module and receive the current values of its variables. */

export const settings = { factor: 2 }
const words = new Map<number, string>()

export const registry = {
  uncopyable: new WeakSet(),
  factor: (): number => settings.factor,
  loadWords: (): void => void words.set(0, 'zero'),
  wordOf: (n: number): string | undefined => words.get(n),
}
