/**
 * Lifeguard's local health multiplier (section IV-A), scored as in memberlist: 0 is healthy. Signs of a local fault
 * raise the score: being suspected, missing nacks from helpers, and stalls. Timely acks lower it. This peer's timeouts
 * are multiplied by `factor`.
 */
export class LocalHealth {
  readonly #scoreMax: number
  #score = 0

  /** @param factorMax bound of `factor` */
  constructor(factorMax: number) {
    this.#scoreMax = factorMax - 1
  }

  /** 1 when healthy, at most `factorMax`. */
  get factor(): number {
    return this.#score + 1
  }

  worsen(by = 1): void {
    this.#score = Math.min(this.#scoreMax, this.#score + by)
  }

  improve(): void {
    this.#score = Math.max(0, this.#score - 1)
  }
}
