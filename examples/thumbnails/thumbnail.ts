import sharp from 'sharp'

// A mesh runs one task for each core already.
sharp.concurrency(1)

/** A JPEG that fits into 256 × 256 pixels, turned as its camera held it. */
export async function thumbnail(image: Uint8Array): Promise<Uint8Array> {
  return await sharp(image).rotate().resize(256, 256, { fit: 'inside' }).jpeg().toBuffer()
}
