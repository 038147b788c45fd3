package schema

// Privilege is a set of rights on an object, PostgreSQL's AclMode.
type Privilege uint32

const (
	Insert Privilege = 1 << iota
	Select
	Update
	Delete
	Truncate
	References
	CreateTrigger
	Execute
	Usage
	Create
	CreateTemp
	Connect
	Maintain
)

// letters are those of aclitem, by bit.
const letters = "arwdDxtXUCTcm"

// String writes the set as aclitem does.
func (p Privilege) String() string {
	var b []byte
	for i := range len(letters) {
		if p>>i&1 == 1 {
			b = append(b, letters[i])
		}
	}
	return string(b)
}

// What an owner has on a new object of each kind.
const (
	TablePrivileges     = Insert | Select | Update | Delete | Truncate | References | CreateTrigger | Maintain
	ColumnPrivileges    = Insert | Select | Update | References
	SequencePrivileges  = Usage | Select | Update
	NamespacePrivileges = Usage | Create
	DatabasePrivileges  = Create | CreateTemp | Connect
	TypePrivileges      = Usage
)

// PrivilegeOf returns the privilege of a letter of aclitem, 0 for any other letter.
func PrivilegeOf(letter byte) Privilege {
	for i := range len(letters) {
		if letters[i] == letter {
			return 1 << i
		}
	}
	return 0
}
