package lua

// For tools that read source without running it: its tokens.

// TokenKind says what a Token is.
type TokenKind uint8

// The kinds. A Symbol is a reserved word or an operator.
const (
	EndOfSource TokenKind = iota
	Symbol
	NameToken
	StringToken
	NumberToken
)

// Token is one token of a source.
type Token struct {
	Kind       TokenKind
	Start, End int     // its bytes in the source
	Text       string  // of a symbol or name; the content of a string
	Number     float64 // of a number
}

// Tokens calls yield with each token of a source that Load has accepted, up to EndOfSource. It panics on other source.
func Tokens(source string, yield func(Token)) {
	l := lexer{source: source, strings: map[string]*String{}}
	l.open()
	for {
		l.next()
		t := Token{Start: l.start, End: l.offset()}
		switch l.token.kind {
		case tokenEOF:
			yield(t)
			return
		case tokenName:
			t.Kind, t.Text = NameToken, l.token.text.str()
		case tokenString:
			t.Kind, t.Text = StringToken, l.token.text.str()
		case tokenNumber:
			t.Kind, t.Number = NumberToken, l.token.number
		default:
			t.Kind, t.Text = Symbol, source[t.Start:t.End]
		}
		yield(t)
	}
}
