// The counterpart of payloads.ts, which produces the same bytes.

package harness

import (
	"crypto/aes"
	"crypto/cipher"
	"encoding/base64"
	"sync"
	"sync/atomic"
)

const poolBytes = 8 << 20

var pool = sync.OnceValue(func() []byte {
	zeros := make([]byte, aes.BlockSize)
	block, err := aes.NewCipher(zeros)
	Must(err)
	bytes := make([]byte, poolBytes)
	cipher.NewCTR(block, zeros).XORKeyStream(bytes, bytes)
	return bytes
})

var records atomic.Int64

// NextRecord returns the next random record. The caller must not change it.
func NextRecord(size int) []byte {
	offset := int(records.Add(1)-1) % (poolBytes / size) * size
	return pool()[offset : offset+size]
}

// RandomText returns a random string, for values and jobs.
func RandomText(size int) string {
	return base64.RawURLEncoding.EncodeToString(pool()[:size])[:size]
}
