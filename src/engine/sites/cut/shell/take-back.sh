# Ends a trial at once. Takes its id.
. ./place.sh
take_back "$1"
