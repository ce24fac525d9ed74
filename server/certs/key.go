package certs

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/pbkdf2"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"hash"
	"strings"
)

var (
	errNoKey     = errors.New("there is no private key in PEM format")
	errLocked    = errors.New("the key is encrypted, and its password is not set")
	errBadPass   = errors.New("wrong password")
	errOldFormat = errors.New("the encryption of the key is not supported: convert the file by openssl pkcs8 -topk8 -v2 aes-256-cbc")
)

// decryptKey returns a private key file without its password. No error tells anything of the password or the key.
func decryptKey(text []byte, pass string) ([]byte, error) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		switch {
		case block.Type == "ENCRYPTED PRIVATE KEY":
			if pass == "" {
				return nil, errLocked
			}
			der, err := decryptPKCS8(block.Bytes, pass)
			if err != nil {
				return nil, err
			}
			return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), nil
		case !strings.HasSuffix(block.Type, "PRIVATE KEY"):
		case block.Headers["DEK-Info"] != "":
			return nil, errOldFormat
		default:
			return text, nil
		}
	}
	return nil, errNoKey
}

// encryptedKey is EncryptedPrivateKeyInfo of RFC 5958 with the scheme PBES2 of RFC 8018, which OpenSSL writes.
type encryptedKey struct {
	Algorithm struct {
		Scheme asn1.ObjectIdentifier
		Params struct {
			Derivation struct {
				Function asn1.ObjectIdentifier
				Params   struct {
					Salt   []byte
					Rounds int
					Length int                      `asn1:"optional"`
					HMAC   pkix.AlgorithmIdentifier `asn1:"optional"`
				}
			}
			Cipher struct {
				Name asn1.ObjectIdentifier
				IV   []byte
			}
		}
	}
	Data []byte
}

// maxRounds bounds how long a wrong file can keep the server busy.
const maxRounds = 10_000_000

func decryptPKCS8(der []byte, pass string) ([]byte, error) {
	var k encryptedKey
	if _, err := asn1.Unmarshal(der, &k); err != nil {
		return nil, errOldFormat
	}
	derivation, cbc := &k.Algorithm.Params.Derivation, &k.Algorithm.Params.Cipher
	digests := map[string]func() hash.Hash{"": sha1.New, "1.2.840.113549.2.7": sha1.New, "1.2.840.113549.2.9": sha256.New}
	digest := digests[derivation.Params.HMAC.Algorithm.String()]
	keyLength := map[string]int{"2.16.840.1.101.3.4.1.2": 16, "2.16.840.1.101.3.4.1.22": 24, "2.16.840.1.101.3.4.1.42": 32}[cbc.Name.String()]
	if derivation.Function.String() != "1.2.840.113549.1.5.12" || digest == nil || keyLength == 0 || derivation.Params.Rounds > maxRounds {
		return nil, errOldFormat
	}
	if len(cbc.IV) != aes.BlockSize || len(k.Data) == 0 || len(k.Data)%aes.BlockSize != 0 {
		return nil, errNoKey
	}
	key, err := pbkdf2.Key(digest, pass, derivation.Params.Salt, derivation.Params.Rounds, keyLength)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	plain := make([]byte, len(k.Data))
	cipher.NewCBCDecrypter(block, cbc.IV).CryptBlocks(plain, k.Data)
	padding := int(plain[len(plain)-1])
	if padding == 0 || padding > aes.BlockSize {
		return nil, errBadPass
	}
	return plain[:len(plain)-padding], nil
}
